import { writeQuorum, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { completeSets } from '../../backend/distributed/placement/erasure_sets.ts';
import { takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import { counted } from '../../base/text/counted.ts';
import { readTolerance, type Situation } from './tolerance.ts';

/** Says how many failures of shard nodes a cluster with erasure sets tolerates. Undefined for the free ring. */
export function setTolerance(
  set: MemberSet,
  rs: CodeShape,
  now: Situation = { members: set, codes: [rs] },
): string | undefined {
  const { members, setSize } = set;
  if (setSize === undefined) return undefined;
  const { data, parity } = rs;
  const active = members.filter(takesShards);
  const sets = completeSets(active, setSize);
  const code = `RS(${data},${parity})`;
  if (sets.length === 0) return `${code}: no erasure set has ${setSize} nodes yet, so nothing can be stored`;
  const used = sets.flatMap(({ nodes }) => nodes);
  const hosts = new Set(used.map(({ host }) => host)).size;
  const reads = readTolerance(now);
  const up = sets.map(({ nodes }) => nodes.filter(({ id }) => now.down?.includes(id) !== true).length);
  const writeLosses = Math.max(0, Math.min(...up) - Math.max(...now.codes.map(writeQuorum)));
  const unused = active.length - used.length;
  return (
    `${code} in ${counted(sets.length, 'erasure set')} of ${counted(setSize, 'node')} on ${counted(hosts, 'host')}: ` +
    `${counted(Math.max(reads.node, 0), 'node')} of every set or ${counted(Math.max(reads.host, 0), 'host')} may fail with all objects readable, ` +
    `${counted(writeLosses, 'node')} of every set with writes going on` +
    (unused === 0 ? '' : `; ${counted(unused, 'node')} unused in incomplete sets`)
  );
}
