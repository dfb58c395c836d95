/** Rows of tiers in table `state`. ../tiers/FORMAT.md describes them. */
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { BucketPlace } from '../../remotes/remote.ts';
import { scanPages } from '../../state/state_rows.ts';

const VERSION = 1;

export const TIER_KEYS = {
  lease: (): Uint8Array => Buffer.from('tier:lease'),
  tier: (name: string): Uint8Array => Buffer.from(`tier:class:${name}`),
  version: keysOf('version'),
  removal: keysOf('removal'),
  /** Key of the total, which is also a prefix of the deltas. */
  usage: keysOf('usage'),
  delta: (name: string, id: Uint8Array = new Uint8Array(0)): Uint8Array =>
    TIER_KEYS.usage(name, Buffer.concat([Buffer.from('+'), id])),
} as const;

/** Without an ID, the returned function gives the prefix of a tier's rows. */
function keysOf(kind: string): (name: string, id?: Uint8Array) => Uint8Array {
  return (name, id = new Uint8Array(0)) => Buffer.concat([Buffer.from(`tier:${kind}:${name}\0`), id]);
}

/** A storage class whose content is in a bucket of a remote. */
export interface TierRow extends BucketPlace {
  readonly name: string;
  readonly prefix: string;
  readonly createdMs: number;
  /** Whether the tier takes no new content, and its content is brought back. */
  readonly isRecalled: boolean;
  /** Why the recall has left a version behind. */
  readonly lastError?: string | undefined;
}

/** A version whose content is in a tier. */
export interface TieredVersion {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly sizeBytes: number;
  /** Class to which a recall returns it. */
  readonly localClass: string;
}

/** An object at a tier's remote. */
export interface TierObject {
  readonly key: string;
  readonly sizeBytes: number;
}

/** What a tier holds, or a change of that. */
export interface TierUsage {
  readonly versions: number;
  readonly bytes: number;
  readonly remoteObjects: number;
  readonly remoteBytes: number;
}

export function putTierRow(
  key: Uint8Array,
  row: TierRow | TieredVersion | TierObject | Partial<TierUsage>,
): Extract<Operation, { type: 'put' }> {
  return { type: 'put', table: 'state', key, value: encodeRecord(VERSION, given({ ...row })) };
}

export function decodeTier(bytes: Uint8Array): TierRow {
  const fields = decodeRecord(bytes, { kind: 'tier', newest: VERSION });
  return {
    name: fields.text('name'),
    remote: fields.text('remote'),
    bucket: fields.text('bucket'),
    prefix: fields.text('prefix'),
    createdMs: fields.integer('createdMs'),
    isRecalled: fields.boolean('isRecalled'),
    lastError: fields.optionalText('lastError'),
  };
}

export function decodeTieredVersion(bytes: Uint8Array): TieredVersion {
  const fields = decodeRecord(bytes, { kind: 'tiered version', newest: VERSION });
  return {
    bucket: fields.text('bucket'),
    key: fields.text('key'),
    versionId: fields.text('versionId'),
    sizeBytes: fields.integer('sizeBytes'),
    localClass: fields.text('localClass'),
  };
}

export function decodeTierObject(bytes: Uint8Array): TierObject {
  const fields = decodeRecord(bytes, { kind: 'tier removal', newest: VERSION });
  return { key: fields.text('key'), sizeBytes: fields.integer('sizeBytes') };
}

export function sumOfUsage(values: readonly Uint8Array[]): TierUsage {
  const rows = values.map((value) => decodeRecord(value, { kind: 'tier usage', newest: VERSION }));
  const sum = (name: keyof TierUsage): number =>
    rows.reduce((total, fields) => total + (fields.optionalInteger(name) ?? 0), 0);
  return {
    versions: sum('versions'),
    bytes: sum('bytes'),
    remoteObjects: sum('remoteObjects'),
    remoteBytes: sum('remoteBytes'),
  };
}

export async function readTiers(state: GlobalState): Promise<TierRow[]> {
  const tiers: TierRow[] = [];
  for await (const page of scanPages(state, { table: 'state', prefix: TIER_KEYS.tier(''), limit: 100 }))
    tiers.push(...page.items.map(({ value }) => decodeTier(value)));
  return tiers;
}
