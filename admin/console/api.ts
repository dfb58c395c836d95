/** Answers of the routes under `/console`. Only the web console calls them, so the OpenAPI document leaves them out. */
import type { Cluster } from '../cluster/api.ts';
import type { AccessKey, User } from '../users/api.ts';

/** Answer to `GET /console/login`. An access key and a user's password are always possible. */
export interface LoginChoices {
  readonly oidc: readonly { readonly name: string; readonly label: string }[];
  /** Label of the LDAP directory, if there is one. */
  readonly ldap?: string | undefined;
}

/** Answer to `POST /console/login`. The page keeps `flow`, goes to `url`, and is sent back to `/console/callback`. */
export interface ProviderLogin {
  readonly url: string;
  readonly flow: string;
}

/** Answer to `GET /console/session`. */
export interface Person extends Pick<User, 'name' | 'account_id' | 'admin' | 'policy'> {
  /** Name to show. It is `name`, except for the root user of `s3d server`, whose `name` is always `main`. */
  readonly display_name: string;
  /** Without a key, the ID of the session's temporary credentials. */
  readonly access_key_id: string;
  readonly login: 'key' | 'password' | 'oidc' | 'ldap';
  /** ARN by which policies name the person. */
  readonly arn: string;
  /** Names of the IAM policies that apply beside the grants in `policy`. A key with a policy of its own has only that in both. */
  readonly policies: readonly string[];
  /** Whether the person may list the account's users, groups, roles or policies. */
  readonly may_list_identities?: boolean;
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
  /** Whether the link expires earlier than asked, because the session's credentials do. */
  readonly shortened: boolean;
}

/** Answer to `GET /console/keys`. */
export interface OwnKeys {
  readonly keys: readonly (AccessKey & {
    readonly expired: boolean;
    readonly last_used?: string | undefined;
  })[];
  /** Reason why this session can't make a key, or change the policy or expiry of one. */
  readonly create_refusal?: string | undefined;
  /** Reason why it can't disable or edit a key. */
  readonly update_refusal?: string | undefined;
  readonly delete_refusal?: string | undefined;
  readonly enable_refusal?: string | undefined;
  /** Reason why it can't choose the ID and secret of a new key. */
  readonly choose_refusal?: string | undefined;
  /** Longest life of a new key, if there is a limit. */
  readonly max_days?: number | undefined;
  readonly has_password: boolean;
}

/** Answer to `POST /console/keys`. */
export interface OwnNewKey {
  readonly access_key_id: string;
  readonly secret_access_key: string;
  readonly expires?: string | undefined;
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
