import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse, stringify, type TomlTable } from 'smol-toml';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { testKeys, testRegion } from '../../harness/test_config.ts';

interface InitOptions {
  /** Path of `bin/s3d`. */
  readonly program: string;
  /** Flags of `s3d init`. They may name the folders `disk1` to `disk5`. */
  readonly flags: readonly string[];
  /** TOML whose top-level keys and tables replace those of the config. */
  readonly settings: string;
}

/**
 * Runs `s3d init` in an empty directory, and returns the config's path. Apart from `settings`, only the addresses, the
 * region and the access key are changed.
 */
export async function initConfig(
  directory: string,
  { program, flags, settings }: InitOptions,
): Promise<string> {
  const file = join(directory, 's3d.toml');
  const host = '127.0.0.1';
  const port = await freePortBlock();
  for (let disk = 1; disk <= 5; disk++) await mkdir(join(directory, `disk${disk}`));
  await s3dOutput(['init', '-yes', '-config', file, '-port', String(port), ...flags], {
    command: program,
    cwd: directory,
  });
  const config = parse(await readFile(file, 'utf8'));
  const change = (name: string, fields: (index: number) => TomlTable): void => {
    for (const [i, table] of ((config[name] ?? []) as TomlTable[]).entries()) Object.assign(table, fields(i));
  };
  change('db', (i) => ({ host, port: port + 21 + i, raft_port: port + 31 + i }));
  change('nodes', (i) => ({ host, port: port + 40 + i }));
  change('auth', () => ({
    access_key_id: testKeys.accessKeyId,
    secret_access_key: testKeys.secretAccessKey,
  }));
  await writeFile(file, stringify({ ...config, region: testRegion, ...parse(settings) }));
  return file;
}
