import { existsSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import type { RecoverOptions } from './options.ts';
import { parse, stringify } from 'smol-toml';
import { messageOf } from '../../base/text/error_causes.ts';
import { loadClusterSecret, parseSecret } from '../../server/certificates/cluster_secret.ts';
import { createOnce, ensureDirectory } from '../../server/certificates/files.ts';
import type { Config } from '../../server/config/config.ts';
import { disksFilePath, parseDiskEntries } from '../../server/config/disks_file.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { loadConfig } from '../../server/config/load.ts';
import { UsageError } from '../../server/errors.ts';
import type { RecoveryContents } from '../../server/recovery_file/contents.ts';
import {
  openRecoveryFiles,
  readRecoveryFile,
  type RecoveryFile,
} from '../../server/recovery_file/sealed_file.ts';
import type { FoundDisks } from './find_disks.ts';
import { convertedFilePath, grownFilePath } from '../../server/config/converted.ts';

/** A host's config and secret: from its system disk, or from a recovery file. */
export interface HostFiles {
  readonly config: Config;
  readonly clusterId: string;
  readonly secret: Uint8Array;
  /** Contents of the recovery file, if one was opened. */
  readonly sealed: RecoveryContents | undefined;
  /** Files that the host lacks, with absolute paths. They are written only when the operator has agreed. */
  readonly missingFiles: RecoveryContents['files'];
}

/** Returns the config, or undefined if it is lost. */
export async function survivingConfig(options: RecoverOptions): Promise<Config | undefined> {
  const file = options.configFile;
  if (file === undefined || !existsSync(file)) return undefined;
  const config = await loadConfig(file, { basePath: options.basePath });
  if (config.nodes.length + config.db.length > 0 || options.disks === undefined) return config;
  // The folder of a store that has grown is lost or old, and lacks the file that names the first node.
  if (existsSync(grownFilePath(config))) return undefined;
  throw new UsageError(
    `${file} is for a store in one folder, which is recovered without -disks; for a store on several disks, run this in another folder, or give another -config`,
  );
}

/** Returns whether a config's store has the filesystem backend, which may leave its `[[nodes]]` unused. */
export function isOneFolder({ backend, nodes, db }: Config): boolean {
  return backend === 'filesystem' && ![...nodes, ...db].some(({ path }) => existsSync(path));
}

export async function readRecoveryFiles(
  { nodes, replicas }: FoundDisks,
  warn: (text: string) => void,
): Promise<RecoveryFile[]> {
  const files: RecoveryFile[] = [];
  for (const { path } of [...nodes, ...replicas]) {
    try {
      const file = await readRecoveryFile(path);
      if (file !== undefined) files.push(file);
    } catch (error) {
      warn(`a recovery file can't be used: ${messageOf(error)}`);
    }
  }
  return files;
}

/** Reads the config and the secret. Asks for the recovery key only if one of them is lost. Writes nothing. */
export async function readHostFiles(
  options: RecoverOptions,
  { config, files }: { readonly config: Config | undefined; readonly files: readonly RecoveryFile[] },
): Promise<HostFiles> {
  const wantsUnsealing = options.unseals && files.length > 0;
  if (config !== undefined && existsSync(config.cluster.secret_file) && !wantsUnsealing)
    return {
      config,
      ...(await loadClusterSecret(config.cluster.secret_file)),
      sealed: undefined,
      missingFiles: [],
    };
  if (files.length === 0) {
    throw new UsageError(
      `${config?.cluster.secret_file ?? 'the config'} is missing, and these disks have no recovery file; put back your copies of the config and of cluster.secret, and run this again`,
      { kind: 'not_found' },
    );
  }
  const { contents, newer } = await openRecoveryFiles(files, await options.readSecret());
  if (newer[0] !== undefined) {
    throw new UsageError(
      `this secret opens only an outdated recovery file, and not ${newer[0].path}; give the newest recovery key, or move the newer files away to go on with the outdated config`,
      { kind: 'denied' },
    );
  }
  return unsealed(options, contents);
}

async function unsealed(options: RecoverOptions, sealed: RecoveryContents): Promise<HostFiles> {
  // The working directory takes the place of the one in which s3d ran.
  const below = relative(sealed.workingDirectory, sealed.config.path);
  const isElsewhere = below.startsWith('..') || sealed.workingDirectory === '/';
  const file = options.configFile ?? (isElsewhere ? sealed.config.path : below);
  const flags = parseFlags(sealed.flags, {});
  const basePath = options.basePath ?? flags.basePath;
  const text = existsSync(file) ? undefined : withBasePath(sealed.config.text, basePath);
  const convertedText = sealed.files.find(({ path }) => path === convertedFilePath('.'))?.text;
  const overrides = { text, convertedText, basePath, backend: 'distributed' } as const;
  const plain = await loadConfig(file, overrides);
  const secretFile = plain.cluster.secret_file;
  const missingFiles = sealed.files
    .map((one) => ({ ...one, path: resolve(plain.base_path, one.path) }))
    .filter(({ path }) => !existsSync(path))
    // A repeated run takes the secret and the config as the sign that nothing is missing, so these come last.
    .sort((a, b) => Number(a.path === secretFile) - Number(b.path === secretFile))
    .concat(text === undefined ? [] : [{ path: resolve(file), text, mode: 0o600 }]);
  const disks = missingFiles.find(({ path }) => path === disksFilePath(plain));
  const secret = missingFiles.find(({ path }) => path === secretFile);
  return {
    config: await loadConfig(file, {
      ...overrides,
      diskEntries: disks && parseDiskEntries(disks.path, disks.text),
    }),
    ...(secret === undefined ? await loadClusterSecret(secretFile) : parseSecret(secretFile, secret.text)),
    sealed,
    missingFiles,
  };
}

/** Puts a base path into the config's text, so that s3d starts without that flag. The comments stay if they can. */
function withBasePath(text: string, basePath: string | undefined): string {
  if (basePath === undefined) return text;
  const setting = { base_path: resolve(basePath) };
  const edited = text.replace(/^base_path = "[^"\n]*"$/m, () => stringify(setting).trim());
  return parse(edited)['base_path'] === setting.base_path
    ? edited
    : stringify({ ...parse(text), ...setting });
}

/** Writes the files that the host lacks. It replaces none. */
export async function writeHostFiles({ missingFiles }: HostFiles): Promise<void> {
  for (const file of missingFiles) {
    await ensureDirectory(dirname(file.path));
    await createOnce(file.path, file);
  }
}
