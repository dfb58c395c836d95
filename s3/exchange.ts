import type { SiteApi } from '../auth/site_calls.ts';
import type { PrivateCheck } from '../auth/private_use.ts';
import type { Dialect } from '../base/dialect/dialect.ts';
import type { SignInFacts } from '../auth/policy/warnings.ts';
import type { Logger } from '../base/logger.ts';
import type { RequestClient, TlsSession } from '../base/http/request_client.ts';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AccountDirectory, Credential, CredentialStore } from '../auth/credentials.ts';
import type { PayloadCheck } from '../auth/request.ts';
import type { StepBudget } from '../auth/step_budget.ts';
import type { Backend, Bucket, Owner } from '../backend/backend.ts';
import type { Checksums } from '../backend/content/checksums/checksums.ts';
import type { ReplicationReports } from '../backend/replication_configuration.ts';
import type { Policies } from '../auth/policy/policies.ts';
import type { CorsRules } from './cors/rules.ts';
import type { Refusal } from './errors.ts';
import type { BodySample } from './http/body_sample.ts';
import type { ClientBody } from './http/client_body.ts';
import type { RequestHeaders } from './http/headers.ts';
import type { Query } from './http/query.ts';
import type { Reply } from './http/reply.ts';
import type { RawTarget } from './http/target.ts';
import type { S3Limits } from './limits.ts';
import type { RequestLogSettings } from './log_settings.ts';
import type { RateRefusal, S3Metrics } from './observe.ts';
import type { Resource } from './resource.ts';
import type { Direction } from './transfer_memory.ts';

/** Everything that operations need and that is the same for all requests. */
export interface Services {
  readonly backend: Backend;
  readonly credentials: CredentialStore;
  readonly accounts: AccountDirectory;
  /** Accounts of the config's administrators, to which the remotes belong. */
  readonly adminAccounts: readonly string[];
  /** Returns the store's dialect, which can change while it runs. */
  readonly dialect: () => Dialect;
  readonly policies: Policies;
  /** Returns the present providers and their claims, for warnings about policies. */
  readonly signIn?: (() => SignInFacts) | undefined;
  readonly cors: CorsRules;
  readonly region: string;
  /** Whether signatures and new buckets may name another region. They are in `region` all the same. */
  readonly anyRegion?: boolean | undefined;
  /** Value of `x-amz-id-2`: identifies the process that answers. */
  readonly hostId: string;
  /** Returns where signature version 2 is accepted: nowhere, in forms and presigned URLs of objects, or everywhere. */
  readonly olderSignatures: () => 'off' | 'presigned' | 'all';
  readonly bucketSpace?: BucketSpace | undefined;
  readonly siteApi?: SiteApi | undefined;
  /** Removes the folder from which a start would make a deleted bucket again. */
  readonly removeBucketFolder?: ((bucket: string) => Promise<void>) | undefined;
  /** Whether an object that is sent without a content type gets one by its first bytes or its key. */
  readonly detectsContentType: boolean;
  /** What the operator has set up. MinIO's dialect offers no more than that. */
  readonly configured: { readonly hasMasterKey: boolean; readonly storageClasses: readonly string[] };
  /** Domain for virtual-hosted-style requests (`bucket.domain`). Undefined or empty: only path-style requests. */
  readonly domain?: string | undefined;
  /** Returns the current time in milliseconds since 1970. */
  readonly clock: () => number;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly metrics?: S3Metrics | undefined;
  readonly accessLog?: RequestLog | undefined;
  readonly watcher?: RequestWatcher | undefined;
  readonly requestLog: () => RequestLogSettings;
  readonly limits: S3Limits;
  /**
   * Accepts customer-provided encryption keys over plain HTTP. Safe only if a proxy in front of the server uses TLS.
   */
  readonly customerKeysOverHttp: boolean;
  /** Destinations for event notifications: maps each name to its type, such as `webhook`. */
  readonly notifications: ReadonlyMap<string, string>;
  /** Present if the clients of MinIO get its forms of replication and lifecycle rules. */
  readonly minioReplication?: ReplicationReports | undefined;
  /** Loads the checksum implementations at the first call. */
  readonly checksums: () => Promise<Checksums>;
}

/** Returns the size and the free space of the disks without parity, and what a bucket stores. Undefined if unknown. */
export type BucketSpace = (
  bucket: string,
) => Promise<Readonly<Record<'sizeBytes' | 'freeBytes' | 'usedBytes' | 'uploadBytes', number>> | undefined>;

export type Caller =
  | { readonly kind: 'anonymous' }
  | {
      readonly kind: 'signed';
      /** The caller's key. `renewCaller` replaces it if its rights have changed during the request. */
      credential: Credential;
      readonly owner: Owner;
      readonly presigned: boolean;
      /** Value of the policy condition key `s3:authType`. */
      readonly authType: 'REST-HEADER' | 'REST-QUERY-STRING' | 'POST';
      readonly signedAtMs: number;
      /** Version of the signature. Default: 4. */
      readonly version?: 2;
    };

/** One parsed and authenticated request: the input of an operation. */
export interface Call {
  readonly services: Services;
  readonly requestId: string;
  /** Name of the operation, such as `PutObject`. */
  readonly operation: string;
  readonly method: string;
  /** `https` if the client uses TLS, to this server or to a trusted proxy; else `http`. */
  readonly scheme: string;
  /** Undefined without TLS, and if a proxy ended it without describing it. */
  readonly tls: TlsSession | undefined;
  /** Address of the client; undefined if the app is called in process, or if a trusted proxy doesn't know it. */
  readonly remoteAddress: string | undefined;
  readonly claimedAddresses?: (() => RequestClient['claimedAddresses']) | undefined;
  readonly isPrivate?: PrivateCheck | undefined;
  readonly headers: RequestHeaders;
  readonly query: Query;
  readonly bucket: string;
  readonly key: string;
  readonly caller: Caller;
  readonly payload: PayloadCheck;
  readonly body: ClientBody;
  readonly access: AccessNotes;
  /**
   * Counts the request as one in progress. Only the upload of a form calls it itself, because its signature is in the
   * body.
   * @throws S3Error SlowDown
   */
  readonly takeSlot: (caller: Caller) => void;
  /**
   * Reserves memory for content of this size until the answer is sent, unless the request has some already.
   * @returns a promise if the request must wait, which may reject with SlowDown
   */
  readonly reserveMemory: (direction: Direction, sizeBytes: number) => Promise<void> | undefined;
  /** Whether the console, the admin API, `apply` or replication makes the call. They expect S3's keys and forms in either dialect. */
  readonly isOwn?: boolean | undefined;
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal;
}

/** The parts of a call that access checks read. */
export type AccessCall = Pick<
  Call,
  | 'operation'
  | 'method'
  | 'scheme'
  | 'tls'
  | 'remoteAddress'
  | 'claimedAddresses'
  | 'headers'
  | 'query'
  | 'key'
  | 'caller'
  | 'access'
> & { readonly services: Pick<Services, 'policies' | 'region' | 'clock' | 'dialect'> };

/** The rate limits of tenants, for one request. */
export interface RequestRates {
  /**
   * Counts the request for its user and account. Call it once the signature is verified.
   * @throws S3Error SlowDown
   */
  admitCaller(caller: Caller | undefined): void;
  /**
   * Counts the request for a bucket, once. Call it only if access is allowed, so that strangers use up nothing.
   * @throws S3Error SlowDown
   */
  admitBucket(bucket: Bucket, caller: Caller): void;
  /**
   * Call it after work that goes on although a check of access has failed.
   * @throws S3Error SlowDown if a limit has refused the request
   */
  throwIfRefused(): void;
  /** Announces content of this size, or Infinity if that isn't known. Returns the error if it is refused. */
  admitTransfer(sizeBytes: number): Error | undefined;
  /** Returns the same bytes, no faster than the limits allow. */
  pace(source: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array>;
}

/** Data that becomes known only while the operation runs, most of it for the access logs. */
export interface AccessNotes {
  /** Steps that the request may still spend on evaluating policies. */
  policySteps?: StepBudget;
  /** Absent if no tenant has a rate limit. */
  rates?: RequestRates;
  /** Bucket of the request, as it was when access was decided. */
  bucket?: Bucket;
  /** The first checks for the request's bucket and for the source of a copy, in case that bucket is missing. */
  allowsTarget?: (bucket: Bucket) => boolean;
  allowsSource?: (bucket: Bucket) => boolean;
  /** Whether only an ACL allowed the request. */
  aclRequired?: boolean;
  /** Key and signer of a form, which has them in its body. */
  form?: { readonly key: string; readonly caller: Caller };
  /** Source of a copy. */
  source?: { readonly bucket: Bucket; readonly key: string; readonly versionId: string | undefined };
  /** Results of a DeleteObjects, one for each key. */
  deletions?: readonly {
    readonly key: string;
    readonly versionId: string | undefined;
    readonly status: number;
    readonly errorCode: string | undefined;
  }[];
}

/** State of one request: filled in by the middlewares step by step, and logged at the end. */
export interface Exchange {
  readonly requestId: string;
  readonly startedMs: number;
  readonly method: string;
  readonly target: RawTarget;
  readonly scheme: string;
  readonly tls: TlsSession | undefined;
  readonly remoteAddress: string | undefined;
  readonly claimedAddresses?: (() => RequestClient['claimedAddresses']) | undefined;
  readonly isPrivate?: PrivateCheck | undefined;
  headers: RequestHeaders;
  readonly body: ClientBody;
  readonly signal: AbortSignal;
  readonly expectsContinue: boolean;
  resource?: Resource;
  query?: Query;
  /** Whether the request is for IAM or STS. Then `query` is empty, so that its parameters reach no log. */
  isQueryCall?: boolean;
  caller?: Caller;
  payload?: PayloadCheck;
  operation?: string;
  isOwn?: boolean;
  /** Counts the request as one in progress. */
  takeSlot?: (caller: Caller | undefined) => void;
  /** Text of the `<Code>` element, if the answer is an error. */
  errorCode?: string;
  /** The rate limit that refused the request. */
  rateRefusal?: RateRefusal;
  /** Whether a rate limit made the content wait. */
  wasPaced?: boolean;
  /** Reason for a failure of the server, for the log alone. */
  failure?: string;
  /** ID of the request's trace in hexadecimal digits, if it has one. */
  traceId?: string;
  /** CORS headers, which are added to the answer even if it is an error. */
  answerHeaders?: Readonly<Record<string, string>>;
  status: number;
  /** Headers of the answer. */
  answer?: Readonly<Record<string, string>>;
  /** Start of the answer's body, if it is to be logged. */
  answerSample?: BodySample;
  readonly access: AccessNotes;
  sentBytes: number;
  /** Time from `startedMs` until the first chunk of a streamed answer was ready. */
  firstByteMs?: number;
  /** Whether the answer couldn't be sent completely. */
  broken: boolean;
  /** Callbacks that run once, when the answer was sent completely or given up. */
  readonly onSettled: (() => void)[];
}

/**
 * Records answered requests for the access logs of their buckets. `note` is called synchronously and must never wait.
 */
export interface RequestLog {
  note(exchange: Exchange, durationMs: number): void;
}

/** Sees every request from its start. */
export interface RequestWatcher {
  /** Must call `handle` at once, and return its result. */
  watch(exchange: Exchange, handle: () => Promise<void>): Promise<void>;
}

/**
 * A request that another listener has authenticated, and translated into the terms of S3. It is limited, counted and
 * logged like any other, and answered on its own connection.
 */
export interface TranslatedRequest {
  readonly method: string;
  readonly headers: RequestHeaders;
  readonly caller: Caller;
  readonly payload: PayloadCheck;
  /** Runs one of S3's operations, and returns the answer in the format of the other listener. */
  readonly operation: { readonly name: string; readonly handle: (call: Call) => Promise<Reply> };
  /** Converts S3's answer to an error into the format of the other listener. */
  readonly refused: (refusal: Refusal, reply: Reply) => Promise<Reply> | Reply;
}

/** Types for Hono's context. `incoming` is absent if the app is called in process. */
export interface S3Env {
  Bindings: {
    readonly incoming?: IncomingMessage;
    readonly outgoing?: ServerResponse;
    /** Request target exactly as in the request line. */
    readonly target?: string;
    readonly translated?: TranslatedRequest;
    /** For a call in process: the client on whose behalf it is made, and a signal that replaces that of the request. */
    readonly client?: RequestClient;
    readonly signal?: AbortSignal;
    /** Whether the console has signed the request in this process. */
    readonly isSignedHere?: boolean;
    readonly expectsContinue?: boolean;
    /** Returns whether the server is shutting down. Then every answer closes its connection. */
    readonly draining?: () => boolean;
    /** Aborts when the server begins to shut down. */
    readonly stopping?: AbortSignal;
  };
  Variables: { exchange: Exchange };
}
