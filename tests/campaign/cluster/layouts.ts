import type { Tolerance } from './protection.ts';

/** Hosts with one process each, which has a shard node on every disk of its host. */
export interface Layout {
  readonly code: { readonly data: number; readonly parity: number };
  /** `replicas`: how many of the host's disks, from the first on, also have a database replica. */
  readonly hosts: readonly { readonly disks: number; readonly replicas: number; readonly zone?: string }[];
  /** What may fail when all shards are where they belong. It is worked out by hand. */
  readonly allowed: Tolerance;
}

/** The layouts that `--layout` names. */
export const layouts = {
  '1x4': {
    code: { data: 2, parity: 2 },
    hosts: [{ disks: 4, replicas: 3 }],
    allowed: { nodes: 2, hosts: 0 },
  },
  '3x4': {
    code: { data: 4, parity: 2 },
    hosts: [
      { disks: 4, replicas: 1 },
      { disks: 4, replicas: 1 },
      { disks: 4, replicas: 1 },
    ],
    allowed: { nodes: 2, hosts: 1 },
  },
  // Spreading over hosts alone could give zone a three or four shards of five. Zone c needs both its disks for two.
  zones: {
    code: { data: 3, parity: 2 },
    hosts: [
      { zone: 'a', disks: 4, replicas: 1 },
      { zone: 'a', disks: 1, replicas: 0 },
      { zone: 'b', disks: 3, replicas: 1 },
      { zone: 'c', disks: 2, replicas: 1 },
    ],
    allowed: { nodes: 2, hosts: 1, zones: 1 },
  },
} as const satisfies Record<string, Layout>;
