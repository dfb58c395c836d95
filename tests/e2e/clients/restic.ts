import { testKeys, testRegion } from '../../harness/test_config.ts';
import { runCommand } from './command.ts';
import type { Endpoint } from '../../harness/endpoint.ts';

/** Runs restic with a repository in a bucket. `init` creates it. Fails if it retries. */
export async function restic(
  endpoint: Endpoint,
  repository: { readonly bucket: string; readonly cacheDirectory: string },
  ...args: readonly string[]
): Promise<string> {
  const keys = endpoint.keys ?? testKeys;
  return runCommand('restic', {
    args: [
      '--cacert',
      endpoint.caFile,
      '--cache-dir',
      repository.cacheDirectory,
      '-o',
      's3.retries=1',
      ...args,
    ],
    // The option limits the attempts of its S3 library. restic has retries of its own above that.
    retrySign: /returned error, retrying after.*/,
    env: {
      PATH: process.env['PATH'] ?? '',
      HOME: '/nonexistent',
      RESTIC_REPOSITORY: `s3:${endpoint.url}/${repository.bucket}`,
      RESTIC_PASSWORD: 'a password of the test',
      AWS_ACCESS_KEY_ID: keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
      AWS_DEFAULT_REGION: testRegion,
    },
  });
}
