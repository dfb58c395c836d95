import type { Call } from '../exchange.ts';

/** With this header, `s3d import` gets the delete markers and versions of folders that the dialect `minio` leaves out. */
export const historyHeader = 'x-s3d-keep-history';

export function historyRequest({ headers }: Pick<Call, 'headers'>): { readonly keepsHistory?: true } {
  return headers.get(historyHeader) === 'true' ? { keepsHistory: true } : {};
}
