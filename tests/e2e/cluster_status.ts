import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { testKeys } from '../cluster/test_config.ts';
import type { Endpoint } from './clients/endpoint.ts';

/** Answer to `GET /cluster`, with the fields that tests read. */
interface ClusterStatus {
  readonly db: readonly { readonly id: number; readonly role: string }[];
  /** Null while the metadata database doesn't answer. */
  readonly repair: {
    readonly objects: number;
    readonly audit: {
      readonly halted: boolean;
      /** End of the last audit; null if there was none. */
      readonly finished: string | null;
      readonly deleted: number;
      readonly asking: readonly { readonly orphans: number }[];
    };
  } | null;
}

/** Asks the admin listener of a gateway for the state of the cluster. */
export async function clusterStatus(gateway: Endpoint): Promise<ClusterStatus> {
  const url = new URL(gateway.url);
  const options = {
    host: url.hostname,
    port: Number(url.port) + 1000,
    path: '/cluster',
    auth: `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`,
    ca: readFileSync(gateway.caFile),
    agent: false as const,
    timeout: 30_000,
  };
  return new Promise((resolve, reject) => {
    const outgoing = get(options, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
      response.on('end', () => {
        if (response.statusCode === 200) resolve(JSON.parse(text) as ClusterStatus);
        else reject(new Error(`/cluster answered ${response.statusCode ?? ''}: ${text}`));
      });
    });
    outgoing.on('timeout', () => outgoing.destroy(new Error('/cluster did not answer')));
    outgoing.on('error', reject);
  });
}
