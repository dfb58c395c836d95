import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import { mintRequestId } from '../request_id.ts';
import { encodeBatch, type BatchCommand, type DecodedCommand } from '../wire/command.ts';

export const clockTable = 's3db-clock';
const row = { table: clockTable, key: new Uint8Array(Buffer.from('wall')) };
const format = 1;
/** Both clocks are rounded down to milliseconds, so their difference varies by this much although neither drifts. */
const roundingMs = 1;

/**
 * Decides when a leader writes a clock mark: a command that records its wall clock. Log time falls behind the wall clock
 * while a cluster is switched off. With the marks, a reader of the log can convert each timestamp to wall-clock time. The
 * result is never too late, and at most a millisecond too early.
 */
export class ClockMarks {
  #last: { readonly term: number; readonly offsetMs: number } | undefined;

  /** Returns the mark that must precede a command in the log, or undefined if the last mark still holds. */
  before(command: {
    readonly term: number;
    readonly timestampMs: number;
    readonly wallMs: number;
  }): BatchCommand | undefined {
    const { term, timestampMs, wallMs } = command;
    const offsetMs = wallMs - timestampMs;
    if (this.#last?.term === term) {
      const driftMs = offsetMs - this.#last.offsetMs;
      if (driftMs >= 0 && driftMs <= roundingMs) return undefined;
    }
    this.#last = { term, offsetMs };
    const value = new ByteWriter(8);
    value.u8(format);
    value.u48(Math.max(0, wallMs));
    const body = encodeBatch({
      conditions: [],
      operations: [{ type: 'put', ...row, value: value.finish() }],
    });
    return { timestampMs, requestId: mintRequestId(timestampMs), body };
  }

  /** Forgets the last mark, so that the next command gets a new one. */
  reset(): void {
    this.#last = undefined;
  }
}

/** Returns wall-clock time minus log time in milliseconds, or undefined if the command is not a clock mark. */
export function clockOffsetIn({ batch, timestampMs }: DecodedCommand): number | undefined {
  const [operation] = batch.operations;
  if (operation?.type !== 'put' || operation.table !== row.table) return undefined;
  const value = new ByteReader(operation.value);
  if (value.u8() !== format) throw new Error('the clock mark was written by a newer version of s3d');
  return value.u48() - timestampMs;
}
