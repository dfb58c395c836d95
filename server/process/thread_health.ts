import { once } from 'node:events';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import type { Health, HealthCheck } from '../../s3/middleware/minio_api.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { FromThread } from './thread_messages.ts';

/** Time after which a check fails if the main thread hasn't answered. */
const waitMs = 10_000;

/** Returns the health for a gateway thread. It asks the main thread, so that all threads give a probe the same answer. */
export function healthOfMainThread(tell: (message: FromThread, ports: MessagePort[]) => void): Health {
  const reading = (check: HealthCheck): (() => Promise<boolean | undefined>) =>
    sharedReading(
      async () => {
        const { port1, port2 } = new MessageChannel();
        tell({ type: 'health', check, answer: port2 }, [port2]);
        const [isHealthy] = (await once(port1, 'message')) as [boolean];
        port1.close();
        return isHealthy;
      },
      { waitMs },
    );
  const readings = { ready: reading('ready'), write: reading('write') };
  return async (check) => (await readings[check]()) === true;
}

/** Answers the question of a gateway thread. A check that throws has failed; `/health` shows its error. */
export async function answerHealth(
  { check, answer }: Extract<FromThread, { type: 'health' }>,
  health: Health,
): Promise<void> {
  answer.postMessage(await health(check).catch(() => false));
}
