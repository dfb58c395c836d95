import type { ScanPage, ScanRequest } from '../database.ts';
import type { RowName } from '../gathered_reads.ts';

/** One request to the database. Its arguments have been checked, and a batch is already encoded. */
export type DatabaseCall =
  | { readonly kind: 'get'; readonly table: string; readonly key: Uint8Array; readonly stale: boolean }
  /** Only for links with `takesManyRows`. */
  | { readonly kind: 'gets'; readonly rows: readonly RowName[]; readonly stale: boolean }
  | { readonly kind: 'scan'; readonly request: ScanRequest; readonly stale: boolean }
  | { readonly kind: 'batch'; readonly body: Uint8Array; readonly requestId: Uint8Array }
  | { readonly kind: 'time' };

/**
 * Reply of a replica. `retry`: the replica could not execute the call now, but another attempt may succeed;
 * `mayBeApplied` tells whether this attempt may have been applied or may still be. Every other kind settles the call.
 */
export type Reply =
  | { readonly kind: 'value'; readonly value: Uint8Array | undefined }
  | { readonly kind: 'values'; readonly values: readonly (Uint8Array | undefined)[] }
  | { readonly kind: 'page'; readonly page: ScanPage }
  /** The database's own time (log time); undefined if the replica's version does not report it. */
  | { readonly kind: 'time'; readonly timeMs: number | undefined }
  | { readonly kind: 'applied'; readonly index: number }
  | { readonly kind: 'conditionFailed'; readonly condition: number }
  | { readonly kind: 'refused'; readonly error: Error }
  | { readonly kind: 'retry'; readonly mayBeApplied: boolean; readonly reason: string };

export interface Answer {
  readonly reply: Reply;
  /** `host:port` of the leader's REST listener, as far as the answering replica knows it. */
  readonly leader: string | undefined;
}

/** Connection to one replica. */
export interface ReplicaLink {
  /** `host:port` of the replica's REST listener. */
  readonly name: string;
  /** Whether one call can read several rows. */
  readonly takesManyRows?: boolean;
  /**
   * Sends a call.
   * @param options.timeoutMs time limit for the replica; the signal ends the caller's own wait
   * @throws NotSentError if the call cannot have had any effect; after any other error, that is unknown
   */
  send(
    call: DatabaseCall,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Answer>;
  close(): Promise<void>;
}

/** Thrown when a request never reached the replica, so that it had no effect. */
export class NotSentError extends Error {
  override readonly name = 'NotSentError';
}
