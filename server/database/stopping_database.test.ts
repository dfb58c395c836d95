import { expect, it, vi } from 'vitest';
import { sleep } from '../../base/time/clock.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { Database } from '../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { Shutdown } from '../process/shutdown.ts';
import { StoppingDatabase } from './stopping_database.ts';

function setUp() {
  const clock = new ManualClock();
  const shutdown = new Shutdown(quietLogger);
  const server = { answerMs: 60_000 };
  const answer = (): Promise<void> => sleep(server.answerMs, { clock });
  const batch = vi.fn((..._: Parameters<Database['batch']>) => answer());
  const inner = { get: answer, batch } as unknown as Database;
  const database = new StoppingDatabase(inner, { drained: shutdown.drained, clock });
  const outcomes: unknown[] = [];
  const note = async (call: Promise<unknown>): Promise<void> =>
    void outcomes.push(await call.then(() => 'answered').catch((error: unknown) => error));
  const read = (): Promise<void> => note(database.get('state', Uint8Array.of(1)));
  const write = (): Promise<void> => note(database.batch({ conditions: [], operations: [] }));
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 100) await clock.advance(100);
  };
  return { shutdown, server, batch, outcomes, read, write, pass };
}

it('lets the parts of a process wait only once for a database that is away', async () => {
  const { shutdown, batch, outcomes, read, write, pass } = setUp();
  shutdown.add('writer', write);
  for (let part = 0; part < 6; part += 1) shutdown.add('reader', read);
  const closing = shutdown.close(60_000);
  await pass(2900);
  expect(outcomes).toEqual([]);
  await pass(1000);
  expect(outcomes).toHaveLength(7);
  expect(outcomes[0]).toBeInstanceOf(UnavailableError);
  // The write may still arrive.
  expect(outcomes[6]).toBeInstanceOf(UnknownOutcomeError);
  expect(batch.mock.calls[0]?.[1]?.signal?.aborted).toBe(true);
  expect(await closing).toBe(true);
});

it('gives up no call while requests drain', async () => {
  const { shutdown, server, outcomes, read, pass } = setUp();
  server.answerMs = 8000;
  shutdown.add('listener', read, { drainsRequests: true });
  const closing = shutdown.close(60_000);
  await pass(8100);
  await closing;
  expect(outcomes).toEqual(['answered']);
});

it('is patient again once the database has answered', async () => {
  const { shutdown, server, outcomes, read, pass } = setUp();
  shutdown.add('part', () => Promise.resolve());
  await shutdown.close(0);
  for (const answerMs of [60_000, 10, 2000]) {
    server.answerMs = answerMs;
    await Promise.all([read(), pass(3200)]);
  }
  expect(outcomes).toEqual([expect.any(UnavailableError), 'answered', 'answered']);
});
