import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { DatabaseClient } from '../client/client.ts';
import { formatRequestId, mintRequestId } from '../request_id.ts';
import { TestCluster } from '../testing/test_cluster.ts';

const yearMs = 365 * 24 * 3_600_000;

describe('a database whose wall clocks step', () => {
  let cluster: TestCluster;
  let clients: readonly DatabaseClient[];
  beforeEach(async () => {
    cluster = await TestCluster.start({ size: 3 });
    clients = [cluster.laneClient()];
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    await Promise.all(clients.map((client) => client.close()));
    await cluster.close();
  });

  /** Changes the wall clock of this process, which its replicas and clients share. */
  function step(byMs: number): void {
    const now = Date.now.bind(Date);
    vi.spyOn(Date, 'now').mockImplementation(() => now() + byMs);
  }

  async function write(text: string): Promise<void> {
    const key = Buffer.from(text);
    for (const client of clients) {
      await client.batch({ conditions: [], operations: [{ type: 'put', table: 'rows', key, value: key }] });
      expect(await client.get('rows', key)).toBeDefined();
    }
  }

  function times(): number[] {
    return clients.map((client) => client.timeMs() ?? 0);
  }

  it('goes on writing, and its time goes on as it was', async () => {
    expect(clients.map((client) => client.timeMs())).toEqual([undefined]);
    await write('before');
    const beganMs = performance.now();
    const before = times();
    for (const byMs of [9 * yearMs, -40 * yearMs]) {
      step(byMs);
      await write(`after ${byMs}`);
      await cluster.stopServer(1);
      await cluster.startServer(1);
      await write(`after ${byMs} and a restart`);
      // A new client that knows no other clock.
      const fresh = cluster.laneClient();
      clients = [...clients, fresh];
      await write(`after ${byMs}, by another client`);
      vi.restoreAllMocks();
    }
    const passedMs = performance.now() - beganMs;
    for (const timeMs of times()) {
      expect(timeMs).toBeGreaterThanOrEqual(before[0] ?? Infinity);
      expect(timeMs - (before[0] ?? 0)).toBeLessThan(passedMs * 1.1 + 1000);
    }
  });

  it('still judges request ids that clients mint by their own clocks', async () => {
    const [client] = clients;
    const batch = { conditions: [], operations: [] };
    const by = (timeMs: number) => ({ requestId: formatRequestId(mintRequestId(timeMs)) });
    await client?.batch(batch, by(Date.now() + 60_000));
    await expect(client?.batch(batch, by(Date.now() + 2 * 3_600_000))).rejects.toThrow('an hour ahead');
    await expect(client?.batch(batch, by(Date.now() - 3_600_000))).rejects.toThrow('too old');
  });
});
