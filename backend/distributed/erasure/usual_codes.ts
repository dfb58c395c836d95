import { shardCount, type CodeShape } from './codec.ts';

interface StoreSize {
  readonly hosts: number;
  readonly nodes: number;
}

/** Codes to fall back on if that for the number of hosts doesn't survive a zone or rack, the most economical first. */
const narrowerCodes: readonly CodeShape[] = [
  { data: 6, parity: 3 },
  { data: 4, parity: 2 },
  { data: 3, parity: 2 },
  { data: 3, parity: 3 },
  { data: 2, parity: 2 },
];

/** Returns the codes from which s3d chooses for a store, the best first. With fewer than three hosts, each disk counts as one. */
export function usualCodes({ hosts, nodes }: StoreSize): CodeShape[] {
  const usual = codeForHosts({ hosts: hosts < 3 ? nodes : hosts, nodes });
  return [usual, ...narrowerCodes].filter((code) => code.data <= usual.data && shardCount(code) <= nodes);
}

function codeForHosts({ hosts, nodes }: StoreSize): CodeShape {
  if (nodes < 3) return { data: 1, parity: nodes - 1 };
  if (hosts >= 12) return { data: 8, parity: 4 };
  if (hosts >= 9) return { data: 6, parity: 3 };
  if (hosts === 5) return { data: 3, parity: 2 };
  // 4 + 2 needs five nodes for a write while one host is down.
  if (nodes - nodes / hosts >= 5) return { data: 4, parity: 2 };
  return nodes === 6 ? { data: 3, parity: 3 } : { data: nodes - 2, parity: 2 };
}
