/** Chooses the erasure code of a store that takes over MinIO's disks. */
import { shardCount, type CodeShape } from '../../backend/distributed/erasure/codec.ts';
import { widestOfParity } from '../../server/cluster/code_rules.ts';
import type { Hardware } from './cluster_choice.ts';
import { defaultVoters, toleranceOf } from './protection.ts';

/** Returns the parity that MinIO gives a set of so many disks unless it is told another one. */
export function defaultMinioParity(setDisks: number): number {
  return Math.min(4, Math.floor(setDisks / 2));
}

interface Takeover {
  /** The code that a new store on these disks gets. */
  readonly usual: CodeShape;
  readonly disks: number;
  /** Undefined for one machine. */
  readonly hardware?: Hardware | undefined;
  /** Returns whether the content fits with a code once MinIO's files are gone. */
  readonly fits: (code: CodeShape) => boolean;
}

/** Returns the usual code if it has MinIO's parity and the content fits. Otherwise it is the widest code with that parity. */
export function codeBesideMinio(minioParity: number, takeover: Takeover): CodeShape {
  const { usual, disks, hardware, fits } = takeover;
  const width = Math.min(disks, widestOfParity);
  const parity = Math.min(Math.max(minioParity, 1), Math.floor(width / 2));
  if (usual.parity >= parity && fits(usual)) return usual;
  for (let data = width - parity; data >= parity; data--) {
    const code = { data, parity };
    // MinIO's sets can be narrower than 16 disks, so that a host has fewer shards of each object.
    if (hardware && toleranceOf({ ...hardware, code, voters: defaultVoters(hardware) }, 'host').reads === 0)
      continue;
    return usual.parity < parity || overheadOf(code) < overheadOf(usual) ? code : usual;
  }
  return usual;
}

/** Returns the bytes that are stored for each byte of content. */
export function overheadOf(code: CodeShape): number {
  return shardCount(code) / code.data;
}
