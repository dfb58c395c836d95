import { expect, onTestFinished, test, vi } from 'vitest';
import { newPort } from '../../base/threads/calls.ts';
import { serveDatabase, ThreadDatabase } from './thread_database.ts';

test('the time of a thread is never behind that of the last answer', async () => {
  const uptime = vi.spyOn(process, 'uptime').mockReturnValue(1);
  onTestFinished(() => uptime.mockRestore());
  let nowMs = 5000;
  const served = { get: async () => undefined, scan: vi.fn(), batch: vi.fn(), timeMs: () => nowMs };
  const database = new ThreadDatabase(newPort((port) => serveDatabase(port, served)));
  onTestFinished(() => database.close());
  for (nowMs of [5003, 4000]) {
    await database.get('state', Buffer.from('k'));
    expect(database.timeMs()).toBe(nowMs);
  }
});
