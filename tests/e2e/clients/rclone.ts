import { testKeys, testRegion } from '../../harness/test_config.ts';
import { runCommand } from './command.ts';
import type { Endpoint } from '../../harness/endpoint.ts';

/** Runs rclone with the remote `s3d:`, which is configured by environment variables. Fails if it retries. */
export async function rclone(endpoint: Endpoint, ...args: readonly string[]): Promise<string> {
  const keys = endpoint.keys ?? testKeys;
  return runCommand('rclone', {
    args: [
      ...['--config', '/dev/null', '--ca-cert', endpoint.caFile],
      // One retry remains with the lowest values, and only the dump shows it.
      ...['--retries', '1', '--low-level-retries', '1', '--dump', 'headers'],
      ...args,
    ],
    retrySign: /DEBUG : (?:HTTP\/1\.1 5\d\d|Error: ).*|low level retry.*/,
    env: {
      PATH: process.env['PATH'] ?? '',
      HOME: '/nonexistent',
      RCLONE_CONFIG_S3D_TYPE: 's3',
      RCLONE_CONFIG_S3D_PROVIDER: 'Other',
      RCLONE_CONFIG_S3D_ENDPOINT: endpoint.url,
      RCLONE_CONFIG_S3D_REGION: testRegion,
      RCLONE_CONFIG_S3D_ACCESS_KEY_ID: keys.accessKeyId,
      RCLONE_CONFIG_S3D_SECRET_ACCESS_KEY: keys.secretAccessKey,
    },
  });
}
