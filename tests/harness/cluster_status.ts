import { readFileSync } from 'node:fs';
import { testKeys } from './test_config.ts';
import type { Endpoint } from './endpoint.ts';
import { rawRequest } from './raw_request.ts';

/** Answer to `GET /cluster`, with the fields that tests read. */
interface ClusterStatus {
  readonly db: readonly { readonly id: number; readonly role: string }[];
  readonly nodes: readonly { readonly shards: number | null }[];
  /** Absent for the filesystem backend. */
  readonly ring?: {
    readonly partitions: readonly {
      readonly set: number | null;
      readonly share: number;
      readonly holders: readonly number[];
    }[];
    readonly moving: object | null;
  };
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
  const { status, body } = await askAdmin(gateway, { path: '/cluster' });
  if (status !== 200) throw new Error(`/cluster answered ${status}: ${JSON.stringify(body)}`);
  return body as ClusterStatus;
}

/** Sends a GET to the admin listener of a gateway. `auth` is `KEY:SECRET`, by default the administrator's, or null. */
export async function askAdmin(
  gateway: Endpoint,
  request: { readonly path: string; readonly auth?: string | null },
): Promise<{ readonly status: number; readonly body: unknown }> {
  const url = new URL(gateway.url);
  const { path, auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}` } = request;
  const ca = readFileSync(gateway.caFile);
  const { status, text } = await rawRequest(
    { host: url.hostname, port: Number(url.port) + 1000, auth, ca, signal: AbortSignal.timeout(30_000) },
    { target: path, isAnonymous: true },
  );
  return { status, body: JSON.parse(text) };
}
