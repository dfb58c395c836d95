import { encode } from 'cborg';
import { decodeList } from '../../../base/cbor_record.ts';

/** Position in a node's log. */
interface LogPlace {
  readonly segment: number;
  readonly offset: number;
}

/** State of a shard node's disk, as read from its log. */
export interface NodeDisk {
  /** Random ID of the log. */
  readonly logId: Uint8Array;
  /** End of the log: everything before it is durable. */
  readonly end: LogPlace;
}

/** State of a node's log, as the node's process last recorded it in the metadata. */
export interface NodePosition extends NodeDisk {
  /** Whether the process stopped cleanly, so that `end` is the final end of the log. */
  readonly isStopped: boolean;
  /** Number of times the node was started. */
  readonly starts: number;
  /**
   * Identity of the running system and of the log's files up to `end`. It changes with a reboot and when files are
   * replaced. Undefined if it isn't known, after a failure of the disk, and in rows of earlier versions.
   */
  readonly files?: Uint8Array | undefined;
}

const version = 1;

/** Key of a node's position row in table `state`. backend/distributed/FORMAT.md describes its value. */
export function positionKey(node: number): Uint8Array {
  return Buffer.from(`node-position/${node}`);
}

export function encodePosition({ logId, end, isStopped, starts, files }: NodePosition): Uint8Array {
  return encode([version, logId, end.segment, end.offset, isStopped, starts, files ?? null]);
}

/** @throws Error when the bytes are not a position that this version can read */
export function decodePosition(row: Uint8Array): NodePosition {
  const fields = decodeList(row, { kind: 'node position' });
  return {
    logId: fields.bytes(),
    end: { segment: fields.number(), offset: fields.number() },
    isStopped: fields.boolean(),
    starts: fields.number(),
    files: fields.optionalBytes(),
  };
}

/** Reason to suspect that a newly opened node has less data than it acknowledged. */
export interface Doubt {
  /** Explanation for operators: a clause about the node. */
  readonly why: string;
  /** Whether data is certainly missing. If false, it may be missing. */
  readonly isLoss: boolean;
}

/**
 * Compares an opened disk with the node's recorded position. A log that reaches the position has lost nothing before it,
 * but nothing records what was acknowledged later. So this returns undefined in two cases only: the disk is exactly as a
 * clean stop left it, or only the process has ended, while the system and the files stayed. After a reboot the disk may
 * have lost its cache, and other files may be an older copy.
 */
export function doubtOf(
  known: NodePosition | undefined,
  disk: NodeDisk & Pick<NodePosition, 'files'>,
): Doubt | undefined {
  if (known === undefined) return { why: 'nothing tells what it had before', isLoss: false };
  if (Buffer.compare(known.logId, disk.logId) !== 0) {
    return { why: 'it started with an empty disk or a different one', isLoss: true };
  }
  const difference = compare(disk.end, known.end);
  if (difference < 0) {
    return {
      why: `it has less than it had acknowledged, as an older copy of its disk would: its log ends at ${text(disk.end)} but had reached ${text(known.end)}`,
      isLoss: true,
    };
  }
  if (known.isStopped && difference === 0) return undefined;
  const isSame = known.files && disk.files && Buffer.compare(known.files, disk.files) === 0;
  if (!known.isStopped && isSame === true) return undefined;
  return { why: 'it did not stop in order, so the end of its log may be missing', isLoss: false };
}

function compare(a: LogPlace, b: LogPlace): number {
  return a.segment - b.segment || a.offset - b.offset;
}

function text({ segment, offset }: LogPlace): string {
  return `segment ${segment}, byte ${offset}`;
}
