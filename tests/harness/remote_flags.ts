import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Endpoint } from './endpoint.ts';
import { testKeys, type TestConfig } from './test_config.ts';

/** Writes the secret of another store beside a config, and returns the flags for `s3d admin remote add` or `set`. */
export async function remoteFlags(
  { directory }: Pick<TestConfig, 'directory'>,
  { url, caFile, keys = testKeys }: Partial<Endpoint> & Pick<Endpoint, 'url'>,
): Promise<string[]> {
  const file = join(directory, `${keys.accessKeyId}.secret`);
  await writeFile(file, keys.secretAccessKey, { mode: 0o600 });
  const trust = caFile === undefined ? [] : ['-ca', caFile];
  return ['-endpoint', url, ...trust, '-access-key', keys.accessKeyId, '-secret-file', file];
}
