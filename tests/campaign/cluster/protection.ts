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

/**
 * Returns what may fail with all contents readable.
 * @param holders for each content, the node of each shard that is there; at least one content
 */
export function toleranceOf(
  holders: readonly (readonly number[])[],
  { data, placeOf }: { readonly data: number; readonly placeOf: (node: number) => Place },
): Tolerance {
  const mayFail = (domainOf: (node: number) => string): number =>
    holders.reduce(
      (least, nodes) => Math.min(least, fewestFatalLosses(nodes.map(domainOf), data) - 1),
      Infinity,
    );
  const hasZones = holders.some((nodes) => nodes.some((node) => placeOf(node).zone !== undefined));
  return {
    nodes: mayFail(String),
    hosts: mayFail((node) => placeOf(node).host),
    ...(hasZones ? { zones: mayFail((node) => placeOf(node).zone ?? '') } : {}),
  };
}

/** Returns how few domains must fail to leave less than `data` shards, given the domain of each shard. */
function fewestFatalLosses(domains: readonly string[], data: number): number {
  if (domains.length < data) return 0;
  const after = (lost: string): number =>
    fewestFatalLosses(
      domains.filter((domain) => domain !== lost),
      data,
    );
  return 1 + Math.min(...[...new Set(domains)].map(after));
}
