import { encode } from 'cborg';
import { decodeList } from '../../../base/bytes/cbor_record.ts';
import { stateKey } from '../../state/keys.ts';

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
}

const version = 1;

/** Key of a node's position row in table `state`. backend/distributed/FORMAT.md describes its value. */
export function positionKey(node: number): Uint8Array {
  return stateKey('node-position/', String(node));
}

export function encodePosition({ logId, end, isStopped, starts }: NodePosition): Uint8Array {
  return encode([version, logId, end.segment, end.offset, isStopped, starts]);
}

/** @throws Error when the bytes are not a position that this version can read */
export function decodePosition(row: Uint8Array): NodePosition {
  const fields = decodeList(row, { kind: 'node position' });
  return {
    logId: fields.bytes(),
    end: { segment: fields.number(), offset: fields.number() },
    isStopped: fields.boolean(),
    starts: fields.number(),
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
 * Compares an opened disk with the node's recorded position. Returns undefined only if the disk is exactly as a clean
 * stop left it. Otherwise it could be an older copy that reaches the recorded position but lacks what was written
 * later. And if the row comes from a backup, the metadata may reference shards that were moved or deleted since.
 */
export function doubtOf(known: NodePosition | undefined, disk: NodeDisk): Doubt | undefined {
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
  return { why: 'it did not stop in order, so the end of its log may be missing', isLoss: false };
}

function compare(a: LogPlace, b: LogPlace): number {
  return a.segment - b.segment || a.offset - b.offset;
}

function text({ segment, offset }: LogPlace): string {
  return `segment ${segment}, byte ${offset}`;
}
