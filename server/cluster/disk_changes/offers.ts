/**
 * An administrator of the store must not choose where a host writes. So a disk is added only if its path is in the host's
 * config, or if somebody who may write to `base_path` has left a file there that stands for the path.
 */
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import type { Config } from '../../config/config.ts';
import { findProof, leaveProof } from '../../process/host_proof.ts';

type OfferConfig = Pick<Config, 'base_path' | 'disks'>;

/** A command that is killed leaves its file behind, which must not count for ever. */
const validMs = 600_000;

export function listedOffers(config: OfferConfig): string[] {
  return config.disks.offered.map((path) => resolve(config.base_path, path));
}

/** Offers a path, and returns the function that withdraws the offer. */
export function offerDisk(config: OfferConfig, path: string): Promise<() => Promise<void>> {
  return leaveProof(config, offerName(path));
}

export async function isOffered(config: OfferConfig, path: string): Promise<boolean> {
  if (listedOffers(config).includes(path)) return true;
  const offer = await findProof(config, offerName(path));
  return offer !== undefined && Math.abs(Date.now() - offer.mtimeMs) < validMs;
}

function offerName(path: string): string {
  return `disk-offer-${createHash('sha256').update(path).digest('hex')}`;
}
