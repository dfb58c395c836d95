/**
 * A store that began with the filesystem backend has the tables of its first shard node and replica in a file of
 * `base_path`. They are laid over the config, so that s3d never edits the operator's file.
 */
import { join } from 'node:path';
import { z } from 'zod';
import { readTextFile } from '../../base/files/text_file.ts';
import { hasCode } from '../../base/system_errors.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';

export function convertedFilePath(basePath: string): string {
  return join(basePath, 'converted.toml');
}

/** Returns the file's text, or undefined if the store isn't converted. */
export function readConverted(basePath: string): Promise<string | undefined> {
  return readOwnFile(convertedFilePath(basePath));
}

function readOwnFile(file: string): Promise<string | undefined> {
  return readTextFile(file).catch((error: unknown) => {
    // A user who may not read it can't run the store, but may use the config to reach it.
    if (hasCode(error, 'ENOENT', 'ENOTDIR', 'EACCES')) return undefined;
    throw new UsageError(`${file} can't be read: ${String(error)}`, { cause: error });
  });
}

const orderSchema = z.array(z.strictObject({ path: z.string(), system_disk: z.boolean() }));

/** The disks that `s3d disk add` has named for a store of the filesystem backend. They join at its next start. */
export type GrowthOrder = z.output<typeof orderSchema>;

export function orderFilePath(basePath: string): string {
  return join(basePath, 'new-disks.json');
}

/** @throws UsageError if the file is damaged */
export async function readGrowthOrder(
  basePath: string,
  file = orderFilePath(basePath),
): Promise<GrowthOrder> {
  const text = (await readOwnFile(file)) ?? '[]';
  try {
    return orderSchema.parse(JSON.parse(text));
  } catch (cause) {
    throw new UsageError(`${file} is damaged; remove it, and run 's3d disk add' again`, { cause });
  }
}

/**
 * Returns the file beside the config that names the disks of the order, in the same form. It outlasts the disk with
 * `base_path`, and isn't rolled back with it.
 */
export function grownFilePath({ file }: Pick<Config, 'file'>): string {
  return `${file}.grown`;
}
