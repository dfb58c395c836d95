/**
 * An administrator of the store must not choose where a host writes. So a disk is added only if its path is in the host's
 * config, or if somebody who may write to `base_path` has left a file there that stands for the path.
 */
import { createHash } from 'node:crypto';
import { rm, stat, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { Config } from '../../config/config.ts';

type OfferConfig = Pick<Config, 'base_path' | 'disks'>;

/** A command that is killed leaves its file behind, which must not count for ever. */
const validMs = 600_000;

export function listedOffers(config: OfferConfig): string[] {
  return config.disks.offered.map((path) => resolve(config.base_path, path));
}

/** Offers a path, and returns the function that withdraws the offer. */
export async function offerDisk(config: OfferConfig, path: string): Promise<() => Promise<void>> {
  const file = offerFile(config, path);
  const withdraw = (): Promise<void> => rm(file, { force: true });
  // The command may run as root, so it must not write through a link that it finds there.
  await withdraw();
  await writeFile(file, '', { flag: 'wx' });
  return withdraw;
}

export async function isOffered(config: OfferConfig, path: string): Promise<boolean> {
  if (listedOffers(config).includes(path)) return true;
  const offer = await unlessMissing(stat(offerFile(config, path)));
  return offer !== undefined && Math.abs(Date.now() - offer.mtimeMs) < validMs;
}

function offerFile(config: OfferConfig, path: string): string {
  return join(config.base_path, `disk-offer-${createHash('sha256').update(path).digest('hex')}`);
}
