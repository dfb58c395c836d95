/** Gives a store on MinIO's disks at least MinIO's parity, and keeps that choice for later starts. */
import { z } from 'zod';
import { codeText, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import type { Hardware } from '../plan/cluster_choice.ts';
import { codeBesideMinio, defaultMinioParity } from '../plan/minio_code.ts';
import { soonerStop } from '../plan/minio_tolerance.ts';
import { minioFileName } from '../../server/recovery_file/contents.ts';
import type { MoveRoom } from './minio_room.ts';
import type { VolumeSettings } from './settings.ts';
import type { SecretFiles } from './store_file.ts';

/** A machine keeps its parity under this name among MinIO's settings, which the recovery files have too. */
const parityVariable = 'MINIO_STORAGE_CLASS_STANDARD';

interface Takeover {
  /** The code by the line and the variables. */
  readonly code: CodeShape;
  readonly disks: number;
  /** Undefined for one machine. */
  readonly hardware: Hardware | undefined;
  readonly room: MoveRoom;
  /** The parity in MinIO's stored config. */
  readonly configured: number | undefined;
  /** Number of MinIO's versions with each parity. */
  readonly parities: ReadonlyMap<number, number>;
  readonly sets: Parameters<typeof soonerStop>[0]['sets'];
}

/** Returns the code of the new store, and the lines that tell the operator how it compares with MinIO's. */
export function chooseBesideMinio(
  { parity: given }: Pick<VolumeSettings, 'parity'>,
  { code: ofLine, room, configured, parities, sets, ...store }: Takeover,
): { readonly code: CodeShape; readonly lines: readonly string[] } {
  if (store.disks === 1) return { code: ofLine, lines: [] };
  const [[common] = [0]] = [...parities].sort(([a, ofA], [b, ofB]) => ofB - ofA || b - a);
  const parity =
    given?.shards ?? configured ?? Math.max(common, ...sets.map(({ disks }) => defaultMinioParity(disks)));
  const fits = (code: CodeShape): boolean => room.fitsOnceFreed(code);
  const code = given === undefined ? codeBesideMinio(parity, { ...store, usual: ofLine, fits }) : ofLine;
  const stop = soonerStop({ parity, sets }, { ...store, code });
  const reason =
    ofLine.parity < code.parity ? 'which has less parity' : "with which the objects wouldn't fit";
  const remedy =
    given === undefined
      ? "'s3d admin code set' chooses another code"
      : `that is because of ${given.name}; 's3d admin code set' chooses another code`;
  const lines = [
    code !== ofLine &&
      `MinIO has EC:${parity}, so the store gets the erasure code ${codeText(code)} instead of ${codeText(ofLine)}, ${reason}`,
    common > code.parity &&
      `warning: most of MinIO's objects have ${common} parity shards, but their copies get only ${code.parity}; ${remedy}`,
    stop !== undefined && `warning: ${stop}`,
  ];
  return { code, lines: lines.filter((line) => line !== false) };
}

/** Returns the file that keeps MinIO's settings, and with them the parity of a machine whose code is not the usual one. */
export function minioFiles(variables: Readonly<Record<string, string>>, parity?: number): SecretFiles {
  const all = { ...variables, ...(parity !== undefined && { [parityVariable]: `EC:${parity}` }) };
  return Object.keys(all).length === 0 ? {} : { [minioFileName]: JSON.stringify(all) };
}

/** The inverse of `minioFiles`. The parity is no variable, because only the operator's own binds later changes of the code. */
export function keptOfMinio(files: SecretFiles): {
  readonly variables: Readonly<Record<string, string>>;
  readonly parity: VolumeSettings['parity'];
} {
  const { [parityVariable]: kept, ...variables } = z
    .record(z.string(), z.string())
    .parse(JSON.parse(files[minioFileName] ?? '{}'));
  const shards = Number(kept?.slice('EC:'.length));
  return { variables, parity: kept === undefined ? undefined : { name: "MinIO's parity", shards } };
}
