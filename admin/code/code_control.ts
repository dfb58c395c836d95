import type { CodeShape } from '../../backend/distributed/erasure/codec.ts';
import type { CodeStatus } from './api.ts';

export interface CodeOrder {
  readonly code: CodeShape;
  /** Whether the code may protect less than the current one. */
  readonly allowsLosses: boolean;
  readonly isDryRun: boolean;
}

/** The store's erasure code. A refused change throws ControlRefusedError. */
export interface CodeControl {
  status(): Promise<CodeStatus>;
  /** Sets the code for new objects. Resolves with the ways in which it protects less than the one before. */
  set(order: CodeOrder): Promise<readonly string[]>;
  /** Begins to give old objects that code. */
  recode(): Promise<void>;
}
