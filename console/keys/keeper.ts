import type { OwnKeys, OwnNewKey } from '../../admin/console/api.ts';
import type { Session } from '../api/session.ts';

export type Key = OwnKeys['keys'][number] & {
  readonly user?: string;
  readonly account_id?: string | undefined;
};
export type MadeKey = OwnNewKey & { readonly warnings?: readonly string[] | undefined };

export interface Terms {
  readonly expires?: string | undefined;
  readonly description?: string | undefined;
  readonly document?: string | undefined;
}

/** The routes through which a session changes keys, and what it can't do there. */
export interface Keeper extends Omit<OwnKeys, 'keys' | 'has_password'> {
  readonly session: Session;
  /** Routes for the own keys, or the administrators' routes for all keys. */
  readonly base: '/console/keys' | '/keys';
}

export function pathOf({ base }: Keeper, { access_key_id: id }: Pick<Key, 'access_key_id'>): string {
  return `${base}/${encodeURIComponent(id)}`;
}
