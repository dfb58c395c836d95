/** What may fail, found by trying every loss. It uses none of the product's functions, because it checks them. */

/** Place of a shard node. */
export interface Place {
  readonly host: string;
  readonly zone?: string | undefined;
}

/** Number of nodes, of hosts or of zones that may fail, whichever they are. -1 if something is unreadable already. */
export interface Tolerance {
  readonly nodes: number;
  readonly hosts: number;
  /** Absent if the nodes have no zones. */
  readonly zones?: number;
}

export const levels = ['nodes', 'hosts', 'zones'] as const;

/** Parts of a cluster that have survived its failures. */
export interface Remains {
  /** For each content, the node of each shard. There is at least one content. */
  readonly holders: readonly (readonly number[])[];
  /** Number of shards that a read needs. */
  readonly data: number;
  readonly placeOf: (node: number) => Place;
  /** Places of the database replicas, and how many of them a read needs. Absent with PostgreSQL. */
  readonly database?: { readonly places: readonly Place[]; readonly quorum: number } | undefined;
}

/** Returns what may fail with all contents readable. */
export function toleranceOf({ holders, data, placeOf, database }: Remains): Tolerance {
  const contents = holders.map((nodes) => ({ places: nodes.map(placeOf), quorum: data }));
  const mayFail = (level: keyof Place): number =>
    Math.min(
      ...[...contents, ...(database === undefined ? [] : [database])].map(({ places, quorum }) =>
        survivedLosses(
          places.map((place) => place[level] ?? ''),
          quorum,
        ),
      ),
    );
  const hasZones = contents.some(({ places }) => places.some(({ zone }) => zone !== undefined));
  return {
    nodes: Math.min(...holders.map((nodes) => survivedLosses(nodes.map(String), data))),
    hosts: mayFail('host'),
    ...(hasZones ? { zones: mayFail('zone') } : {}),
  };
}

/** Returns how many domains may fail with `needed` parts left, given the domain of each part. */
function survivedLosses(domains: readonly string[], needed: number): number {
  if (domains.length < needed) return -1;
  const after = (lost: string): number =>
    survivedLosses(
      domains.filter((domain) => domain !== lost),
      needed,
    );
  return 1 + Math.min(...[...new Set(domains)].map(after));
}
