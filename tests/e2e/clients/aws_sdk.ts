import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { S3Client } from '@aws-sdk/client-s3';
import { testKeys, testRegion } from '../../cluster/test_config.ts';
import type { Endpoint } from './endpoint.ts';

/**
 * Returns a client of the AWS SDK for JavaScript with default settings except CA and endpoint.
 * @param endpoint.attempts how often it sends a request that fails. Default: that of the SDK, which is 3.
 */
export function awsSdk(endpoint: Endpoint & { readonly attempts?: number }): S3Client {
  return new S3Client({
    endpoint: endpoint.url,
    region: testRegion,
    forcePathStyle: true,
    ...(endpoint.attempts === undefined ? {} : { maxAttempts: endpoint.attempts }),
    credentials: endpoint.keys ?? testKeys,
    requestHandler: { httpsAgent: new Agent({ ca: readFileSync(endpoint.caFile), keepAlive: true }) },
  });
}
