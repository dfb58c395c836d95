import type { DistributedDataStore } from '../data_store.ts';
import type { RepairPorts } from '../transfer/repair_ports.ts';
import { surveyFiles, type ShardSurvey } from './archive_shards.ts';

/** The parts of a running store that its archive uses. */
export interface ArchivePorts extends RepairPorts {
  readonly data: DistributedDataStore;
  /** The secret in `cluster.secret`. */
  readonly secret: Uint8Array;
  readonly randomBytes: (count: number) => Uint8Array;
}

/** A disk that hangs must not keep the archive waiting for long. */
const surveyMs = 2000;

/** Lists the files under a prefix on the members that aren't down. */
export function surveyMembers(
  { nodes, clock, timing }: RepairPorts,
  prefix: Uint8Array,
): Promise<ShardSurvey> {
  const asked = nodes().filter((node) => node.state() !== 'down');
  return surveyFiles(asked, { prefix, deadline: { clock, ms: Math.min(surveyMs, timing.callMs) } });
}
