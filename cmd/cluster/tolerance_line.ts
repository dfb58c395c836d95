import { takesShards, type MemberSet } from '../../backend/distributed/members/members.ts';
import { counted } from '../../base/counted.ts';
import type { Config } from '../config/config.ts';
import { usesPostgres } from '../config/postgres.ts';
import { setTolerance } from './set_tolerance.ts';

/** Returns one line that says how many failures the cluster can tolerate. */
export function toleranceLine(config: Config, set: MemberSet, voters: number): string {
  const { data, parity } = config.rs;
  const nodes = set.members.filter(takesShards);
  const hosts = new Set(nodes.map((node) => node.host)).size;
  const shardsPerHost = Math.ceil((data + parity) / hosts);
  const databases = usesPostgres(config)
    ? 'the metadata is in PostgreSQL'
    : `${Math.floor(Math.max(0, voters - 1) / 2)} of ${voters} databases may fail`;
  const ofSets = setTolerance(set, config.rs);
  if (ofSets !== undefined) return `${ofSets}; ${databases}`;
  const spare = Math.max(0, nodes.length - (data + parity));
  return (
    `RS(${data},${parity}) on ${counted(nodes.length, 'node')} on ${counted(hosts, 'host')}: ` +
    `${counted(parity, 'node')} or ${counted(Math.floor(parity / shardsPerHost), 'host')} may fail with all objects readable, ` +
    `${counted(Math.max(0, parity - 1) + spare, 'node')} with writes going on; ${databases}`
  );
}
