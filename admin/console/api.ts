/** Answers of the routes under `/console`. Only the web console calls them, so the OpenAPI document leaves them out. */
import type { Cluster } from '../cluster/api.ts';
import type { User } from '../users/api.ts';

/** Answer to `GET /console/session`. */
export interface Person extends Pick<User, 'name' | 'account_id' | 'admin' | 'policy'> {
  readonly access_key_id: string;
  readonly expires: string;
  readonly region: string;
  /** The S3 listener, to which share links point by default. `url` is its address behind a proxy. */
  readonly s3: { readonly port: number; readonly tls: boolean; readonly url?: string | undefined };
}

/** Additional fields in the response of `POST /console/session`. The tokens are worthless without the cookie, which scripts can't read. */
export interface Tokens {
  readonly csrf_token: string;
  readonly link_token: string;
}

/** Answer to `POST /console/share`. */
export interface Link {
  readonly url: string;
  readonly expires: string;
}

/** An event of `GET /console/events`. */
export interface Snapshot extends Pick<Cluster, 'cluster_id' | 'db' | 'nodes' | 'repair'> {
  readonly obstacles: readonly string[];
  readonly warnings: readonly string[];
  /** Failures that are tolerated now, one line each. */
  readonly protection: readonly string[];
  /** Totals since the gateway started. */
  readonly traffic: Readonly<Record<'uptime_ms' | 'requests' | 'bytes_in' | 'bytes_out', number>>;
}
