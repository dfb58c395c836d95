import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Hono } from 'hono';
import type { Registry } from 'prom-client';
import type { AccountDirectory, Credential } from '../auth/credentials.ts';
import type { SignInFacts } from '../auth/policy/warnings.ts';
import type { PayloadCheck } from '../auth/request.ts';
import type { Backend, Owner } from '../backend/backend.ts';
import type { Tiers } from '../backend/engine/tiers/tiers.ts';
import type { Undo } from '../backend/engine/undo/undo.ts';
import type { BucketUsage } from '../backend/state/usage_rows.ts';
import type { Dialect } from '../base/dialect/dialect.ts';
import type { Logger } from '../base/logger.ts';
import type { LoginThrottle } from '../base/http/login_throttle.ts';
import type { Directory } from '../iam/store/directory.ts';
import type { UserStore } from '../iam/users/user_store.ts';
import type { S3App } from '../s3/app.ts';
import type { LockApi } from '../s3db/locks/lock_api.ts';
import type { PolicySurvey } from './access/policy_survey.ts';
import type { AuditControl, ClusterControl } from './cluster/cluster_control.ts';
import type { ClusterView } from './cluster/cluster_view.ts';
import type { ConsoleOptions } from './console/options.ts';
import type { DiagnosticsSource } from './diagnostics/source.ts';
import type { HistorySource } from './history/source.ts';
import type { JobControl } from './jobs/ports.ts';
import type { Maintenance } from './maintenance/ports.ts';
import type { ConnectionControl } from './connections/ports.ts';
import type { RecoveryKeyControl } from './recovery_key/ports.ts';
import type { ConfigControl } from './settings/config_control.ts';

export interface AdminOptions {
  readonly view: ClusterView;
  /** Changes shard nodes and decides about orphans. If absent, there are no routes for this. */
  readonly control?: ClusterControl | AuditControl | undefined;
  /** Returns why such a request is refused, and the way out, while the metadata is or may be outdated. */
  readonly outdated?: ((kind: 'read' | 'write') => Promise<string | undefined> | undefined) | undefined;
  /** Gives the config to hosts that join the cluster. Absent if no host may join. */
  readonly join?: JoinEndpoint | undefined;
  /** Distributed locks. If absent, there are no routes for them. */
  readonly locks?: LockApi | undefined;
  /** Users that were created at run time. Absent if this isn't possible. */
  readonly users?: UserStore | undefined;
  /** Users, groups, roles, policies and providers. Absent if `users` is. */
  readonly directory?: Directory | undefined;
  /** The keys of the config, and the time. If absent, there is no route that explains decisions. */
  readonly access?: { readonly configured: readonly Credential[]; readonly clock: () => number } | undefined;
  /** Whether mc and MinIO's exports may give users well-known secrets, whatever the root password is. */
  readonly allowsExampleKeys?: boolean | undefined;
  /** Returns the present providers and their claims, for warnings about policies. */
  readonly signIn?: (() => SignInFacts) | undefined;
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: (() => Dialect) | undefined;
  readonly policySurvey?: PolicySurvey | undefined;
  /** Overview, background work, usage and inspection. If absent, there are no routes for them. */
  readonly maintenance?: Maintenance | undefined;
  /** Storage classes in remotes. If absent, there are no routes for them. */
  readonly tiers?: Tiers | undefined;
  /** The undo windows. If absent, there are no routes for them. */
  readonly undo?: Undo | undefined;
  /** Absent for the filesystem backend. */
  readonly recoveryKey?: RecoveryKeyControl | undefined;
  /** Background jobs. If absent, there are no routes for them. */
  readonly jobs?: JobControl | undefined;
  /** Traffic, capacity and jobs of all gateways. If absent, diagnostics reach no other gateway. */
  readonly history?: HistorySource | undefined;
  /** Returns the CAs, as PEM, by which the admin listeners of other gateways are verified. Absent without TLS. */
  readonly peerAuthorities?: (() => Promise<string[]>) | undefined;
  /** Settings that can change at run time. If absent, there are no routes for them. */
  readonly config?: ConfigControl | undefined;
  readonly connections?: ConnectionControl | undefined;
  /** Routes of the gateway's features, such as quotas and replication. Only administrators can call them. */
  readonly featureRoutes?: readonly ((options: AdminOptions) => Hono<AdminEnv>)[];
  /** Sessions and S3 access of the web console. If absent, there are no routes under `/console`. */
  readonly console?: ConsoleOptions | undefined;
  /** Requests and log of this process. If absent, there are no routes under `/diagnostics`. */
  readonly diagnostics?: DiagnosticsSource | undefined;
  /** Returns the CA that a client of this host name needs, and whether the certificate has the name. Absent without TLS. */
  readonly clientTrust?:
    | ((host: string) => Promise<{ readonly authority: string | undefined; readonly namesHost: boolean }>)
    | undefined;
  /** The `[[buckets]]` of the config. Default: none. */
  readonly configuredBuckets?: readonly { readonly name: string; readonly pathname?: string | undefined }[];
  /** Returns the destinations for events as they are now. Default: none. */
  readonly eventTargets?: () => readonly { readonly name: string; readonly type: string }[];
  /** The `[website]` of the config. */
  readonly website?: { readonly domain: string; readonly hosts: readonly string[] };
  readonly backend: Backend;
  /** The S3 API, which answers all requests for objects and their listings. */
  readonly s3: S3App;
  /** Accounts that can be named as the owner of a new bucket. Default: none. */
  readonly accounts?: AccountDirectory;
  /** Makes the next listing by tag rebuild a bucket's tag index. If absent, there is no route for this. */
  readonly resetTagIndex?: (bucket: string) => Promise<void>;
  /** Returns approximately how much each bucket stores now. */
  readonly usages: () => Promise<readonly BucketUsage[]>;
  readonly registry: Registry;
  readonly region: string;
  readonly logger: Logger;
  /**
   * Authenticates a caller, or returns the reason for the refusal.
   * @param audience default: `administrators`
   */
  readonly authenticate: (request: IncomingMessage, audience?: Audience) => Promise<Login>;
  /** Slows down clients that send wrong secrets. Default: a new one with the clock of this process. */
  readonly loginThrottle?: LoginThrottle;
  /** Names in `Host` headers that stand for the listener behind a proxy, as HOST or HOST:PORT. */
  readonly hosts?: readonly string[];
  /** Returns whether an Authorization header has the metrics token, which gives access only to `/metrics`. */
  readonly mayReadMetrics: (authorization: string | undefined) => boolean;
  /** Called for each request whose credentials were refused, or that has to wait after too many wrong secrets. */
  readonly onFailedLogin?: (reason: 'refused' | 'throttled') => void;
}

/** Who may call a route. `anybody` means every valid access key and session. */
export type Audience = 'administrators' | 'anybody';

export type Login =
  | {
      readonly owner: Owner;
      readonly accessKeyId: string;
      readonly credential: Credential;
      /** Time of the request's signature. Undefined for Basic credentials and sessions. */
      readonly signedAtMs?: number | undefined;
      readonly payload: PayloadCheck;
      /** Throws an AuthError if the key is no longer valid, or no longer that of an administrator where it must be. */
      readonly confirmKey: () => Promise<void>;
    }
  | {
      readonly refusal: string;
      /** Whether the secret or the signature was wrong, as when somebody guesses. */
      readonly isWrongSecret: boolean;
      /** Whether the claimed key exists. If not, its ID may be a secret in the wrong field. */
      readonly keyExists?: boolean;
    };

/** Types of Hono's context for the handlers. */
export type AdminEnv = {
  Bindings: HttpBindings;
  Variables: {
    owner: Owner;
    credential: Credential;
    dialect: Dialect | undefined;
    /** Time of the request's signature. Undefined for Basic credentials and sessions. */
    signedAtMs: number | undefined;
    payload: PayloadCheck;
    confirmKey: () => Promise<void>;
    /** User, node or bucket that a request changes, if the path doesn't name it. Written to the audit log, so never a secret. */
    subject?: Readonly<Record<string, unknown>>;
  };
};

/** Functions for a host that wants to join the cluster as a node. */
export interface JoinEndpoint {
  /** Checks whether the request proves knowledge of the cluster secret. If not, returns the reason for the refusal. */
  readonly authenticate: (request: IncomingMessage) => Promise<{ readonly refusal?: string }>;
  /** Returns the part of this gateway's config file that all hosts share, with the cluster's current nodes. */
  readonly config: () => Promise<object>;
}
