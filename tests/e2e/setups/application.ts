import { equal, match } from 'node:assert/strict';
import type { Deployment } from './deployment.ts';

/**
 * Does what the application of a setup does, with its key: it writes an object, and reads it.
 * @param options.earlier an object that it has written before the switch
 */
export async function useStore(
  deployment: Deployment,
  { name, earlier }: { readonly name: string; readonly earlier?: string },
): Promise<void> {
  const { client, address, setup } = deployment;
  const { key, region, prefix, bucket = 'app', hosted, emptied } = setup.app;
  const url = hosted ? `http://${bucket}.${address}/` : `http://${address}/${bucket}/`;
  const curl = (...args: string[]): Promise<string> =>
    client.exec('curl', '-sS', '--max-time', '30', '--write-out', ' %{http_code}', ...args);
  const signed = (...args: string[]): Promise<string> =>
    curl(
      '--aws-sigv4',
      `aws:amz:${region}:s3`,
      '--user',
      key,
      '-H',
      'x-amz-content-sha256: UNSIGNED-PAYLOAD',
      ...args,
    );

  if (setup.app.bucket === undefined) {
    if (earlier === undefined) match(await signed('-X', 'PUT', '--data', '', url), /^ 200$/);
  } else if (
    (setup.health ?? setup.wait) === undefined ||
    /\bmc mb\b/.test([setup.entrypoint, setup.command].join())
  ) {
    // Nothing tells this application when its bucket is there.
    await deployment.until(async () =>
      equal((await signed(url)).endsWith(' 404'), false, 'the bucket is missing'),
    );
  }
  const object = url + prefix + name;
  match(await signed('-X', 'PUT', '-H', 'content-type: text/plain', '--data', name, object), /^ 200$/);
  equal(await signed(object), `${name} 200`);
  match(await curl(object), setup.app.public ? / 200$/ : / 403$/);
  if (earlier !== undefined)
    match(await signed(url + prefix + earlier), emptied ? / 404$/ : RegExp(`^${earlier} 200$`));
  if (setup.env['MINIO_PROMETHEUS_AUTH_TYPE'] === 'public')
    match(await curl(`http://${address}/minio/v2/metrics/cluster`), / 200$/);
}
