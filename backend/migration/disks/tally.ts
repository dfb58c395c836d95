/** The counts of a sweep through MinIO's files of a bucket. It is a part of the migration's row. */
import type { StoredShards } from '../../remotes/remote.ts';
import { arrayOf, boolean, integer, mapOf, optional, text } from '../../state/fields.ts';

/** Versions that are only in MinIO's files, and are equally well protected. */
export interface ShardGroup extends Omit<StoredShards, 'stamps' | 'isReadable'> {
  readonly versions: number;
  readonly bytes: number;
  /** Whether the sweep has tried to copy them. */
  readonly isTried: boolean;
}

export interface Tally {
  /** The versions that MinIO's files still have, and their size. */
  readonly versions: number;
  readonly bytes: number;
  /** The highest parity of their content. */
  readonly parity: number;
  /** The versions that are neither copied nor deleted by a client. */
  readonly groups: readonly ShardGroup[];
  /** The key whose copy needs the most room. */
  readonly largest: { readonly key: string; readonly bytes: number } | undefined;
  /** Whether a key has found no room. */
  readonly isCramped: boolean;
  /** The last reason why a copied key was not freed. */
  readonly obstacle: string | undefined;
}

export interface RunningSweep {
  /** It copies the keys that can lose at most this many disks. */
  readonly copiesUpTo: number;
  /** Key after which it continues. */
  readonly cursor: string;
  readonly tally: Tally;
}

/** Values of `copiesUpTo`. */
export const copies = { nothing: -100, all: 100 };

export const emptyTally: Tally = {
  versions: 0,
  bytes: 0,
  parity: 0,
  groups: [],
  largest: undefined,
  isCramped: false,
  obstacle: undefined,
};

const group = mapOf<ShardGroup>({
  ...{ set: text, disks: integer, absent: arrayOf(integer), parity: integer, spare: integer },
  ...{ versions: integer, bytes: integer, isTried: boolean },
});

export const tallyField = mapOf<Tally>({
  ...{ versions: integer, bytes: integer, parity: integer, groups: arrayOf(group) },
  ...{
    largest: optional(mapOf({ key: text, bytes: integer })),
    isCramped: boolean,
    obstacle: optional(text),
  },
});

export const sweepField = mapOf<RunningSweep>({ copiesUpTo: integer, cursor: text, tally: tallyField });

/** Joins the groups that differ only in their amounts. */
export function merged(groups: readonly ShardGroup[]): ShardGroup[] {
  const alike = Map.groupBy(groups, ({ set, absent, parity, spare, isTried }) =>
    JSON.stringify([set, absent, parity, spare, isTried]),
  );
  return [...alike.values()].flatMap((same) =>
    same.slice(0, 1).map((first) => ({ ...first, ...sumOf(same) })),
  );
}

export function sumOf(
  groups: readonly Pick<ShardGroup, 'versions' | 'bytes'>[],
): Pick<ShardGroup, 'versions' | 'bytes'> {
  return {
    versions: groups.reduce((sum, { versions }) => sum + versions, 0),
    bytes: groups.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}
