import type { StandIn } from '../../s3/testing/stand_in/stand_in.ts';
import type { Step, Versioning } from './script.ts';

export const bucket = 'data';

export type Call = Parameters<StandIn['answer']>[0];
export type Answer = ReturnType<StandIn['answer']>;

export interface Listed {
  readonly key: string;
  readonly versionId: string;
  /** Number of the write that made the content. Undefined for a delete marker. */
  readonly write: number | undefined;
}

/** What clients can do with the bucket of an s3d or of another store. */
export interface Store {
  answer(call: Call): Promise<Answer>;
  versioning(): Promise<Versioning>;
  setVersioning(status: 'Enabled' | 'Suspended'): Promise<void>;
  put(step: Step<'put'>, write: number): Promise<void>;
  delete(key: string, versionId?: string): Promise<void>;
  /** Returns all versions, newest first within a key. */
  list(): Promise<Listed[]>;
  /** Returns the content that a client finds by listing and reading the key. */
  current(key: string): Promise<Buffer | undefined>;
}

const leastBytes = 100;

/** Each write has a size of its own, so a listing tells which one a version came from. */
export function contentOf(write: number): Buffer {
  return Buffer.alloc(leastBytes + write, `write ${write}; `);
}

export function writeOf(sizeBytes: number): number {
  return sizeBytes - leastBytes;
}
