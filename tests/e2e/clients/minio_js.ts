import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { Client } from 'minio';
import { testKeys } from '../../harness/test_config.ts';
import type { Endpoint } from '../../harness/endpoint.ts';

/** Returns a minio-js client with default settings, but without retries. It requests the bucket's region itself. */
export function minioJs(endpoint: Endpoint): Client {
  const url = new URL(endpoint.url);
  const keys = endpoint.keys ?? testKeys;
  return new Client({
    endPoint: url.hostname,
    port: Number(url.port),
    useSSL: true,
    accessKey: keys.accessKeyId,
    secretKey: keys.secretAccessKey,
    retryOptions: { disableRetry: true },
    transportAgent: new Agent({ ca: readFileSync(endpoint.caFile), keepAlive: true }),
  });
}
