import { expect, test, vi } from 'vitest';
import { encodeMarkChange } from '../../../shards/shard_protocol.ts';
import type { ShardStorage } from '../../../shards/shard_storage.ts';
import type { IncomingCall } from '../../../transport/transport.ts';
import { lendNode } from './lent_nodes.ts';

test('other hosts can change nothing on a lent node', async () => {
  const mark = vi.fn(async () => undefined);
  const { calls } = lendNode({ id: 7, storage: { mark } as unknown as ShardStorage });
  expect(Object.keys(calls)).toEqual(
    ['get', 'stat', 'scan', 'mark'].map((name) => `recover.7.shard.${name}`),
  );
  const header = encodeMarkChange({ from: undefined, to: { lineage: 'a'.repeat(32), point: 1n } });
  await calls['recover.7.shard.mark']!({ header } as IncomingCall);
  expect(mark.mock.calls).toEqual([[]]);
});
