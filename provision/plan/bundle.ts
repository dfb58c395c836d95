import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, relative } from 'node:path';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { createFile } from '../../base/files/durable_files.ts';
import { certificateDirectory } from '../../server/certificates/cluster_identity.ts';
import { requirePrivate } from '../../server/certificates/files.ts';
import { hostFiles } from '../../server/certificates/hosts.ts';
import type { Config } from '../../server/config/config.ts';
import { recipientsFile } from '../../server/recovery_file/recipients.ts';

/** Copies the files of one host into a folder, to the places that they have below the base path. */
export async function copyBundle(
  config: Config,
  { host, folder }: { readonly host: string; readonly folder: string },
): Promise<void> {
  const directory = certificateDirectory(config);
  const { certFile, keyFile } = hostFiles(directory, host);
  const files = [join(directory, 'ca.pem'), certFile, keyFile, config.cluster.secret_file];
  const token = config.admin.metrics_token_file;
  // The token may be on the gateways only.
  if (token !== '' && existsSync(token)) files.push(token);
  if (existsSync(recipientsFile(config))) files.push(recipientsFile(config));
  for (const file of files) await copyPrivately(file, join(folder, placeBelow(config, file)));
}

/** Returns the path of a file relative to the base path, or only its name if it is elsewhere. */
export function placeBelow(config: Config, file: string): string {
  const place = relative(config.base_path, file);
  return place.startsWith('..') || isAbsolute(place) ? basename(file) : place;
}

export async function copyPrivately(from: string, to: string): Promise<void> {
  if (!from.endsWith('.pem')) await requirePrivate(from);
  const content = await readFile(from);
  await makeDirectory(dirname(to), 0o700);
  // A new file gets the given mode; an old one would keep its own.
  await rm(to, { force: true });
  await createFile(to, { content, mode: from.endsWith('.pem') ? 0o644 : 0o600 });
}
