import { encode } from 'cborg';
import { decodeList, type ListFields, type RecordFields } from '../../../base/bytes/cbor_record.ts';
import { essential } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { positionOf } from '../repair/repair_sample.ts';
import type { Transfer } from '../transfer/transfers.ts';
import { defineRow, type ReadRow } from '../../state/row.ts';

const version = 1;
/** Stands for the source of shards that had no node. */
const noNode = -1;

/** Progress of rebalancing. */
export const rebalanceRow = defineRow({ key: 'rebalance', encode: encodeRow, decode: decodeRow });

/**
 * Node that all shards must leave, and the reason. Rebalancing for another cause, such as a new node, has no such
 * entry.
 */
export interface RebalanceReason {
  readonly node: number;
  /** State of the member, or `down` if it was down for too long. */
  readonly why: string;
}

export interface RebalanceRow {
  /** Identifies the target placement. */
  readonly goal: string;
  readonly reasons: readonly RebalanceReason[];
  /**
   * Newest version of the members that is known to have this goal. 0 if the pass only repairs. Earlier versions don't
   * record it.
   */
  readonly membersVersion?: number;
  /** Whether all writes that used older member sets had ended when the last lap of this pass began. */
  readonly fenced: boolean;
  /** The last lap of this pass has processed all content up to this ID. Undefined once the pass has ended. */
  readonly at: Uint8Array | undefined;
  readonly startedMs: number;
  /** Time when the pass ended, in milliseconds since 1970. 0 while it is running. */
  readonly finishedMs: number;
  readonly passStartedMs: number;
  /** Number of objects (or parts of multipart objects) that this pass could not move. */
  readonly waiting: number;
  /** Number of those that may still have a shard on a member that is being emptied. Earlier versions don't record it. */
  readonly holding?: number;
  readonly passMoved: number;
  readonly passMovedBytes: number;
  /** Number of objects (or parts of multipart objects) moved since `startedMs`. */
  readonly movedObjects: number;
  readonly movedBytes: number;
  /** Full nodes that did not get their shards in this pass, each with the largest such shard. */
  readonly passedOver?: readonly { readonly node: number; readonly shardBytes: number }[];
  /** Objects that must still be moved. */
  readonly ahead?: RebalanceAhead | undefined;
  /** Absent once the pass has ended. Earlier versions drop it. */
  readonly lap?: RebalanceLap | undefined;
}

/** Number of objects (or parts of multipart objects), and the bytes of their shards that move. */
export interface Amount {
  readonly objects: number;
  readonly bytes: number;
}

/** One reading of all content in a pass. See urgency.ts. */
export interface RebalanceLap {
  /** Random, so that no progress of another lap is taken for that of this one. */
  readonly id: string;
  /** Least urgency of the content that this lap moves. */
  readonly number: number;
  /** Highest urgency that this lap has left out so far. */
  readonly next: number;
  /** Position in all content, or one in each partition if the lap is shared. Undefined where the end is reached. */
  readonly cursors: readonly (Uint8Array | undefined)[];
  /** Members that are down for the process that leads. */
  readonly down: readonly number[];
  /** Full nodes for which shards wait. */
  readonly awaited: readonly number[];
  /** Content to move that lies before the cursors: `found` in this lap, `later` in later laps. */
  readonly found: Amount;
  readonly later: Amount;
}

export interface RebalanceAhead extends Amount {
  /** Earlier versions count only the objects up to this content ID. Undefined if the figures are for the whole pass. */
  readonly until: Uint8Array | undefined;
  /** Nodes between which the next objects move. Earlier versions don't record them. */
  readonly transfers?: readonly Transfer[] | undefined;
}

function encodeRow(row: RebalanceRow): Uint8Array {
  const { at, reasons, ahead, lap, passedOver = [], ...rest } = row;
  return encode([
    version,
    {
      ...rest,
      at: at ?? null,
      reasons: reasons.map((reason) => [reason.node, reason.why]),
      passedOver: passedOver.map(({ node, shardBytes }) => [node, shardBytes]),
      ...(lap && {
        lap: {
          ...lap,
          cursors: lap.cursors.map((cursor) => [cursor ?? null]),
          down: lap.down.map((node) => [node]),
          awaited: lap.awaited.map((node) => [node]),
        },
      }),
      ...(ahead === undefined
        ? {}
        : {
            aheadObjects: ahead.objects,
            aheadBytes: ahead.bytes,
            until: ahead.until ?? null,
            transfers: ahead.transfers?.map(({ from, to, shards }) => [from ?? noNode, to, shards]) ?? null,
          }),
    },
  ]);
}

/** @throws Error when the bytes are not a rebalancing row that this version can read */
function decodeRow(value: Uint8Array): RebalanceRow {
  const fields = decodeList(value, { kind: 'rebalance' }).map();
  return {
    goal: fields.text('goal'),
    reasons: fields.lists('reasons', (reason) => ({ node: reason.number(), why: reason.text() })),
    ...(fields.has('membersVersion') ? { membersVersion: fields.number('membersVersion') } : {}),
    fenced: fields.has('fenced') && fields.boolean('fenced'),
    at: fields.has('at') ? fields.bytes('at') : undefined,
    startedMs: fields.number('startedMs'),
    finishedMs: fields.number('finishedMs'),
    passStartedMs: fields.number('passStartedMs'),
    waiting: fields.number('waiting'),
    ...(fields.has('holding') ? { holding: fields.number('holding') } : {}),
    passMoved: fields.number('passMoved'),
    passMovedBytes: fields.number('passMovedBytes'),
    movedObjects: fields.number('movedObjects'),
    movedBytes: fields.number('movedBytes'),
    passedOver: fields.has('passedOver')
      ? fields.lists('passedOver', (full) => ({ node: full.number(), shardBytes: full.number() }))
      : [],
    ahead: fields.has('aheadObjects')
      ? {
          objects: fields.number('aheadObjects'),
          bytes: fields.number('aheadBytes'),
          until: fields.has('until') ? fields.bytes('until') : undefined,
          transfers: fields.has('transfers') ? fields.lists('transfers', readTransfer) : undefined,
        }
      : undefined,
    lap: fields.has('lap') ? readLap(fields.map('lap')) : undefined,
  };
}

/** Writes the row if it is still as it was read. Resolves with whether it was. */
export function replaceRebalanceRow(
  state: Pick<GlobalState, 'batch'>,
  { stored, row }: { readonly stored: ReadRow<RebalanceRow> | undefined; readonly row: RebalanceRow },
): Promise<boolean> {
  return rebalanceRow.replace(state, { from: stored, to: row, conditions: [essential] });
}

function readLap(fields: RecordFields): RebalanceLap {
  const amount = (name: string): Amount => ({
    objects: fields.map(name).number('objects'),
    bytes: fields.map(name).number('bytes'),
  });
  return {
    id: fields.text('id'),
    number: fields.number('number'),
    next: fields.number('next'),
    cursors: fields.lists('cursors', (cursor) => cursor.optionalBytes()),
    down: fields.lists('down', (node) => node.number()),
    awaited: fields.lists('awaited', (node) => node.number()),
    found: amount('found'),
    later: amount('later'),
  };
}

function readTransfer(fields: ListFields): Transfer {
  const from = fields.number();
  return { from: from === noNode ? null : from, to: fields.number(), shards: fields.number() };
}

/**
 * Estimates what is left of a pass: what is known, and the rest by the progress so far. This works because content IDs
 * are evenly distributed.
 */
export function rebalanceLeft(
  row: RebalanceRow,
  nowMs: number,
): { readonly objects: number; readonly bytes: number; readonly etaSeconds: number } {
  const { at, ahead, passMoved, passMovedBytes } = row;
  if (at === undefined) return { objects: row.waiting, bytes: 0, etaSeconds: 0 };
  const { objects, bytes, until } = ahead ?? { objects: 0, bytes: 0, until: at };
  const passed = until === undefined ? 1 : positionOf(until);
  const rest = (1 - passed) / passed;
  const left = objects + Math.ceil((passMoved + objects) * rest);
  const elapsedMs = Math.max(nowMs - row.passStartedMs, 0);
  return {
    objects: left + row.waiting,
    bytes: bytes + Math.ceil((passMovedBytes + bytes) * rest),
    etaSeconds: passMoved === 0 ? 0 : Math.ceil((elapsedMs * left) / passMoved / 1000),
  };
}
