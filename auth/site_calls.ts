/** The port through which the S3 listener hands over the calls of a paired site. All is plain data, so it can pass between threads. */
import type { Credential } from './credentials.ts';

/** These calls are POSTs to objects of this name, which no bucket can have. */
export const siteBucket = '.s3d-site';

export interface SiteCall {
  readonly name: string;
  readonly body: string;
  /** The other site, or an administrator. */
  readonly credential: Credential;
  readonly client: string | undefined;
}

export type SiteAnswer =
  { readonly json: string } | { readonly refusal: string; readonly isTransient: boolean };

export type SiteApi = (call: SiteCall) => Promise<SiteAnswer>;
