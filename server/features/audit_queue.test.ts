import { expect, test, vi } from 'vitest';
import { AuditQueue } from './audit_queue.ts';

test('entries outlast an outage, and those above the limit are counted and reported', async () => {
  const post = vi.fn<(body: string) => Promise<void>>().mockRejectedValue(new Error('down'));
  const counts = { delivered: 0, failed: 0, dropped: 0 };
  const queue = new AuditQueue({
    ...{ name: 'a', webhook: { post }, batchSize: 5, queueSize: 2, logger: { warn: vi.fn() } },
    count: (outcome, entries) => void (counts[outcome] += entries),
  });
  queue.add(['1', '2', '3']);
  await expect.poll(() => queue.warnings()).toHaveLength(2);
  post.mockResolvedValue();
  await queue.close();
  expect(post).toHaveBeenLastCalledWith('12', expect.anything());
  expect(counts).toMatchObject({ delivered: 2, dropped: 1 });
  expect(queue.warnings()).toEqual([expect.stringContaining('dropped')]);
});
