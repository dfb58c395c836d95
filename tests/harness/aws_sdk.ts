import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { S3Client } from '@aws-sdk/client-s3';
import { testKeys, testRegion } from './test_config.ts';
import type { Endpoint } from './endpoint.ts';

/** Attempts for tests that inject faults. It is the SDK's default. */
export const attemptsUnderFaults = 3;

/**
 * Returns a client of the AWS SDK for JavaScript with default settings except CA, endpoint and retries.
 * @param endpoint.attempts how often it sends a request that fails. Default: once, because a retry hides a fault.
 */
export function awsSdk(endpoint: Endpoint & { readonly attempts?: number }): S3Client {
  return new S3Client({
    endpoint: endpoint.url,
    region: testRegion,
    forcePathStyle: true,
    maxAttempts: endpoint.attempts ?? 1,
    credentials: endpoint.keys ?? testKeys,
    requestHandler: { httpsAgent: new Agent({ ca: readFileSync(endpoint.caFile), keepAlive: true }) },
  });
}
