/** Compares the failures that a new store serves through with those of the MinIO whose disks it takes over. */
import {
  codeText,
  shardCount,
  writeQuorum,
  type CodeShape,
} from '../../backend/distributed/erasure/codec.ts';
import { counted } from '../../base/text/counted.ts';
import type { Hardware } from './cluster_choice.ts';
import { defaultReplicas } from './machine_choice.ts';
import { defaultVoters, toleranceOf } from './protection.ts';

/** One of MinIO's erasure sets. */
export interface MinioSet {
  readonly disks: number;
  /** The most of its disks that one host has. On one machine, each disk counts as a host. */
  readonly perHost: number;
}

interface Store {
  readonly code: CodeShape;
  readonly disks: number;
  /** Undefined for one machine. */
  readonly hardware?: Hardware | undefined;
}

const mostReplicas = 5;

/** Returns a warning with the remedies if reads or writes stop sooner than in MinIO. It counts hosts, or on one machine disks. */
export function soonerStop(
  minio: { readonly parity: number; readonly sets: readonly MinioSet[] },
  { code, disks, hardware }: Store,
): string | undefined {
  const unit = hardware === undefined ? 'disk' : 'host';
  const hosts = hardware ?? { hosts: Array.from({ length: disks }, (_, at) => String(at)), disks: [] };
  const units = hosts.hosts.length;
  const voters = hardware === undefined ? Math.min(defaultReplicas, disks) : defaultVoters(hardware);
  const before = minioTolerance(minio);
  const now = disks < 3 ? { reads: 0, writes: 0 } : toleranceOf({ ...hosts, code, voters }, 'host');
  if (now.reads >= before.reads && now.writes >= before.writes) return undefined;

  const remedies = [];
  const ofReplicas = (count: number): number => Math.floor((count - 1) / 2);
  if (voters < mostReplicas && ofReplicas(voters) < before.reads) {
    const wanted = voters < defaultReplicas ? defaultReplicas : mostReplicas;
    remedies.push(
      `The metadata needs a majority of its ${voters} replicas; ` +
        (wanted === defaultReplicas
          ? 'a third disk gets a third one'
          : `${units < wanted ? `with ${wanted} ${unit}s, ` : ''}'s3d admin config set metadata.replicas=${wanted}' lets it serve with ${ofReplicas(wanted)} down`),
    );
  }
  const lost = Math.min(before.writes, ofReplicas(Math.min(units, mostReplicas)));
  const left = disks - (lost * disks) / units;
  if (lost > 0 && left < writeQuorum(code)) {
    const roomier = { data: left - 1, parity: shardCount(code) - left + 1 };
    remedies.push(
      `A write needs ${writeQuorum(code)} of the ${disks} disks; add a ${unit}, or run 's3d admin code set ${codeText(roomier)}', which takes more room`,
    );
  }
  if (now.reads < before.reads)
    remedies.push(
      `After a stop, 's3d recover' brings the objects back if the loss is at most ${counted(code.parity, 'disk')}`,
    );
  const figures = `MinIO served reads with ${counted(before.reads, unit)} down and writes with ${before.writes}, but s3d serves reads with ${now.reads} and writes with ${now.writes}`;
  return [figures, ...remedies].join('. ');
}

function minioTolerance({
  parity,
  sets,
}: Parameters<typeof soonerStop>[0]): Record<'reads' | 'writes', number> {
  const least = (spare: (set: MinioSet) => number): number =>
    Math.max(0, Math.min(...sets.map((set) => Math.floor(spare(set) / set.perHost))));
  return {
    reads: least(({ disks }) => Math.min(parity, Math.floor(disks / 2))),
    // A write of MinIO needs the data shards, and more than half of the set.
    writes: least(({ disks }) => Math.min(parity, Math.ceil(disks / 2) - 1)),
  };
}
