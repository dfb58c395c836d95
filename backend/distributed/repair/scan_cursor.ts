import { decode, encode } from 'cborg';

import type { Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { putRow, type Row } from '../../state/state_rows.ts';
import type { DomainNode } from '../placement/failure_domains.ts';
import { domainsName } from '../transfer/crowding.ts';
import { stateKey } from '../../state/keys.ts';
import {
  arrayOf,
  boolean,
  bytes,
  converted,
  listOf,
  nullable,
  number,
  optional,
  text,
  withDefault,
  type Field,
} from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

/** Request of a node for a scan, because the node may have less data than it acknowledged. */
interface ScanRequest {
  readonly node: number;
  /** Explanation for operators: a clause such as "its directory was empty". */
  readonly why: string;
  /** Whether the node failed to answer during part of the scan. */
  readonly isMissed: boolean;
  /** Whether the node is known to have lost shards. Earlier versions don't record it. */
  readonly isLoss?: true;
}

/** Progress of the scan that compares the metadata with the nodes. */
export interface ScanCursor {
  /** Time when the last scan of all nodes ended, in milliseconds since 1970. */
  readonly finishedMs: number;
  /** Time when the last scan of all nodes began or was extended. Earlier versions drop it. */
  readonly begunMs?: number | undefined;
  /**
   * Present while the scan asks only the nodes concerned. `resumeAt` is where the regular scan then continues, if one
   * was running. Earlier versions drop it and ask all nodes.
   */
  readonly narrow?: { readonly resumeAt: Uint8Array | undefined } | undefined;
  /** ID of the last content that was compared. Undefined while no scan is running. */
  readonly at: Uint8Array | undefined;
  /**
   * ID up to which the scan continues once it has reached the last content and started again from the first. Undefined
   * if it doesn't start again.
   */
  readonly again: Uint8Array | undefined;
  /** Content ID at which the scan ends. Undefined if it ends after the last content. */
  readonly until: Uint8Array | undefined;
  /**
   * Pending requests. Each is done when a scan has covered all content since the request and the node answered
   * throughout.
   */
  readonly requests: readonly ScanRequest[];
  /**
   * Failure domains by which the scans judge placements (see `domainsName`), and whether a scan has covered all content
   * with them. Earlier versions drop it when they write the row, as they judge no placement.
   */
  readonly domains?: { readonly name: string; readonly isCovered: boolean } | undefined;
}

/** A field that is stored as a list with one element or none. Earlier versions don't write it. */
function zeroOrOne<T>(field: Field<T>): Field<T | undefined> {
  return converted(withDefault(arrayOf(field), []), {
    read: ([only]): T | undefined => only,
    write: (only) => (only === undefined ? [] : [only]),
  });
}

const storedRequest = listOf<ScanRequest>({
  node: number,
  why: text,
  isMissed: withDefault(boolean, false),
  isLoss: converted(optional(boolean), {
    read: (isLoss) => isLoss === true || undefined,
    write: (isLoss) => isLoss,
  }),
});

export const cursorRow = defineRow<ScanCursor>({
  key: 'repair-scan',
  kind: 'scan cursor',
  version: 1,
  format: 'list',
  fields: {
    finishedMs: number,
    at: nullable(bytes),
    again: nullable(bytes),
    until: nullable(bytes),
    requests: withDefault(arrayOf(storedRequest), []),
    domains: zeroOrOne(listOf({ name: text, isCovered: boolean })),
    begunMs: zeroOrOne(converted(listOf({ ms: number }), { read: ({ ms }) => ms, write: (ms) => ({ ms }) })),
    narrow: zeroOrOne(listOf({ resumeAt: nullable(bytes) })),
  },
});

const wantedVersion = 1;
/** Key prefix in table `state` of the rows with which nodes request a scan. */
const wantedPrefix = stateKey('scan-wanted/');
/** Key prefix of requests that count only when their node is up. Earlier versions don't see them. */
const laterPrefix = stateKey('scan-wanted-later/');
/** Key prefix of both kinds of requests. */
export const allWantedPrefix: Uint8Array = Buffer.from('scan-wanted');
const lossSuffix = '.0';
/** ID that sorts before all content IDs. */
const beginning = new Uint8Array(32);

export const notBegun: ScanCursor = {
  finishedMs: 0,
  at: undefined,
  again: undefined,
  until: undefined,
  requests: [],
};

/**
 * Returns the operation with which a node requests a scan. `nonce` makes each request different, so that a new one
 * isn't deleted together with an older one. A request after a loss has a key of its own, so that no other replaces it.
 * Earlier versions read the same node from it. With `isForLater`, nobody waits for the scan until the node is up.
 */
export function scanWanted(request: {
  readonly node: number;
  readonly why: string;
  readonly isLoss?: boolean;
  readonly isForLater?: boolean;
  readonly nonce: Uint8Array;
}): Operation {
  const key = Buffer.concat([
    request.isForLater === true ? laterPrefix : wantedPrefix,
    Buffer.from(`${request.node}${request.isLoss === true ? lossSuffix : ''}`),
  ]);
  return putRow(key, encode([wantedVersion, request.why, request.nonce]));
}

export function isForLater({ key }: Row): boolean {
  return laterPrefix.equals(key.subarray(0, laterPrefix.length));
}

export function decodeWanted({ key, value }: Row): ScanRequest {
  const name = Buffer.from(key.subarray(key.indexOf('/'.charCodeAt(0)) + 1)).toString();
  const request = { node: Number(name), why: whyOf(value) ?? 'it asked for it', isMissed: false };
  return name.endsWith(lossSuffix) ? { ...request, isLoss: true } : request;
}

/** Returns one request for each node: the last one, except that a loss is only replaced by another loss. */
export function onePerNode(requests: readonly ScanRequest[]): ScanRequest[] {
  const byNode = new Map<number, ScanRequest>();
  for (const request of requests) {
    if (request.isLoss === true || byNode.get(request.node)?.isLoss !== true)
      byNode.set(request.node, request);
  }
  return [...byNode.values()];
}

/**
 * Returns the reason of a request. Earlier versions write eight random bytes instead, which may or may not be valid
 * CBOR.
 */
function whyOf(value: Uint8Array): string | undefined {
  if (value.byteLength === 8) return undefined;
  const fields: unknown = decode(value);
  const why: unknown = Array.isArray(fields) ? fields[1] : undefined;
  return typeof why === 'string' ? why : undefined;
}

/**
 * Extends the scan so that it covers all content and nodes once more from now on. A running scan continues to the end and then
 * from the beginning to its current position. So scans come to an end even if nodes send requests faster than a scan
 * takes.
 */
export function withLap(cursor: ScanCursor): ScanCursor {
  const requests = cursor.requests.map((request) => ({ ...request, isMissed: false }));
  if (cursor.at === undefined) return { ...cursor, requests, at: beginning };
  return { ...cursor, requests, again: cursor.at, until: undefined, narrow: undefined };
}

/**
 * Like `withLap`, but for the nodes of these requests only. A regular scan is set aside until that lap has ended. A
 * scan of all nodes that was requested or extended is extended again instead.
 */
export function withNarrowLap(cursor: ScanCursor, requests: readonly ScanRequest[]): ScanCursor {
  const { at, again, until, narrow } = cursor;
  if (narrow !== undefined || again !== undefined || until !== undefined || isAwaited(cursor)) {
    return { ...withLap({ ...cursor, requests }), narrow };
  }
  return { ...withLap({ ...cursor, requests, at: undefined }), narrow: { resumeAt: at } };
}

/** Returns whether a scan is running that will fulfil a request. */
export function isAwaited({ at, requests }: ScanCursor): boolean {
  return at !== undefined && requests.some(({ isMissed }) => !isMissed);
}

/**
 * Returns the cursor after one more page. `next` is undefined after the last page; `silent` are the nodes that didn't
 * answer.
 */
export function advanced(
  cursor: ScanCursor,
  page: { readonly next: Uint8Array | undefined; readonly silent: readonly number[]; readonly nowMs: number },
): ScanCursor {
  const { again, until } = cursor;
  const { next, silent, nowMs } = page;
  const requests = cursor.requests.map((request) =>
    silent.includes(request.node) ? { ...request, isMissed: true } : request,
  );
  const missed = requests.filter(({ isMissed }) => isMissed);
  const ended = { ...cursor, requests: missed, again: undefined, until: undefined, narrow: undefined };
  const resumed = cursor.narrow && { ...ended, at: cursor.narrow.resumeAt };
  if (resumed !== undefined && missed.length === requests.length) return resumed;
  if (next === undefined && again !== undefined && Buffer.compare(again, beginning) > 0) {
    return { ...cursor, requests, at: beginning, again: undefined, until: again };
  }
  const isDone = next === undefined || (until !== undefined && Buffer.compare(next, until) >= 0);
  if (!isDone) return { ...cursor, requests, at: next };
  const domains = cursor.domains && { ...cursor.domains, isCovered: true };
  return resumed ?? { ...ended, at: undefined, finishedMs: nowMs, domains };
}

/** Extends the scan if placements have not been judged by the failure domains of these members yet. */
export function withDomains(cursor: ScanCursor, members: readonly DomainNode[]): ScanCursor {
  const name = domainsName(members);
  if (name === undefined || name === cursor.domains?.name) return cursor;
  return { ...withLap(cursor), domains: { name, isCovered: false } };
}

/**
 * Returns whether a scan has judged all placements by the failure domains of these members. Until then, the repair
 * queue may lack crowded content.
 */
export async function arePlacementsChecked(
  state: Pick<GlobalState, 'get'>,
  members: readonly DomainNode[],
): Promise<boolean> {
  const name = domainsName(members);
  if (name === undefined) return true;
  const domains = (await cursorRow.read(state))?.domains;
  return domains?.name === name && domains.isCovered;
}

/**
 * Returns the reasons why it isn't known yet whether all shards of all objects exist, one per line. Empty if no node
 * has requested a comparison.
 */
export async function pendingComparisons(state: GlobalState): Promise<readonly string[]> {
  const { requests, left } = await readRequests(state);
  if (requests.length === 0) return [];
  return [
    ...requests.map(({ node, why }) => `node ${node}: ${why}`),
    `${Math.ceil(left * 100)}% of all objects are still to be compared with what the nodes have`,
  ];
}

/** Returns the nodes that are known to have lost shards which the repair queue doesn't list yet. */
export async function nodesWithLosses(state: GlobalState): Promise<number[]> {
  const { requests } = await readRequests(state);
  return requests.filter(({ isLoss }) => isLoss).map(({ node }) => node);
}

/** Pending requests, and what is left of their scan. */
interface RequestedScan {
  readonly requests: readonly ScanRequest[];
  /** Share of all content that is still to be compared. */
  readonly left: number;
  /** ID after which the scan continues. Undefined if it has not begun. */
  readonly at: Uint8Array | undefined;
}

export async function readRequests(state: GlobalState): Promise<RequestedScan> {
  // Read the requests first, because the scanner moves them from their own rows to the cursor row. So none is missed.
  const wanted = await state.scan({ table: 'state', prefix: wantedPrefix, limit: 1000 });
  const cursor = (await cursorRow.read(state)) ?? notBegun;
  const hasBegun = wanted.items.length === 0 && isAwaited(cursor);
  return {
    requests: onePerNode([...cursor.requests, ...wanted.items.map(decodeWanted)]),
    left: hasBegun ? leftOf(cursor) : 1,
    at: hasBegun ? cursor.at : undefined,
  };
}

/**
 * Returns the share of content that the running or requested scan has left (undefined if there is none), and the end of
 * the last scan.
 * @param up nodes whose requests for later count now
 */
export async function scanProgress(
  state: GlobalState,
  up: readonly number[] = [],
): Promise<{ readonly left: number | undefined; readonly finishedMs: number | undefined }> {
  const { items } = await state.scan({ table: 'state', prefix: allWantedPrefix, limit: 1000 });
  const isWanted = items.some((item) => !isForLater(item) || up.includes(decodeWanted(item).node));
  const cursor = (await cursorRow.read(state)) ?? notBegun;
  const isDue = cursor.at !== undefined || cursor.requests.length > 0;
  const left = isDue ? leftOf(cursor) : undefined;
  return {
    left: isWanted ? 1 : left,
    finishedMs: cursor.finishedMs === 0 ? undefined : cursor.finishedMs,
  };
}

/**
 * Returns the share of content that is left to compare, 0 to 1. This works because content IDs are evenly distributed.
 */
export function leftOf({ at, again, until }: ScanCursor): number {
  if (at === undefined) return 1;
  const end = again === undefined ? placeOf(until) : 1 + placeOf(again);
  return Math.min(Math.max(end - placeOf(at), 0), 1);
}

function placeOf(contentId: Uint8Array | undefined): number {
  return contentId === undefined ? 1 : Buffer.from(contentId).readUInt32BE(0) / 2 ** 32;
}
