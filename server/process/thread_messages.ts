import type { MessagePort } from 'node:worker_threads';
import type { ContentStats } from '../../backend/engine/content/content_control.ts';
import type { HealthCheck } from '../../s3/middleware/minio_api.ts';
import type { RequestObservation } from '../../s3/observe.ts';
import type { StreamRequest } from '../../transport/drivers/threads.ts';
import type { Config } from '../config/config.ts';
import type { Flags } from '../config/flags.ts';
import type { Family } from '../metrics/registry.ts';

/** Arguments of a gateway thread. */
export interface ThreadStart {
  /** Name of the thread in the metrics, such as `gateway-1`. */
  readonly name: string;
  readonly config: Config;
  readonly flags: Flags;
  /** See `GatewayThreads`. */
  readonly identityChanges: Int32Array;
  /** Port on which the main thread serves S3. */
  readonly port: number;
  /** Host whose certificate the S3 listener shows. */
  readonly certificateHost: string;
  /** IDs of the shard nodes and databases in the main thread, such as `node-2`. */
  readonly peers: readonly string[];
  /** Port over which the main thread reads this thread's requests and log. */
  readonly diagnosticsPort?: MessagePort | undefined;
}

/** Messages of the main thread to a gateway thread. */
export interface ToThread {
  readonly type: 'stop' | 'reload' | 'metrics';
}

/** Messages of a gateway thread to the main thread. */
export type FromThread =
  | { readonly type: 'ready' }
  | { readonly type: 'connect'; readonly request: StreamRequest }
  /** Requests since the last message, for the metrics. */
  | {
      readonly type: 'requests';
      readonly started: number;
      readonly finished: readonly RequestObservation[];
      readonly content: ContentStats;
    }
  /** Answer to the message `metrics`. */
  | { readonly type: 'metrics'; readonly families: readonly Family[] }
  /** Question that the main thread answers with a boolean on `answer`. */
  | { readonly type: 'health'; readonly check: HealthCheck; readonly answer: MessagePort }
  | { readonly type: 'failed'; readonly error: Error };
