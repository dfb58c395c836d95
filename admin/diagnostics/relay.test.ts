import { expect, test } from 'vitest';
import { followPeers, type Peer } from './relay.ts';

function peer(name: string, lines: readonly object[]): Peer {
  return {
    name,
    async *ask() {
      yield* lines.map((line) => JSON.stringify(line));
    },
  };
}

test('relayed lines name their gateway, are dropped above the limit, and end with the reason', async () => {
  const large = { type: 'log', entry: { msg: 'x'.repeat(1024 ** 2) } };
  const end = { type: 'end', message: 'the process stops' };
  const lines = [{ type: 'listening' }, ...Array<object>(5).fill(large), { type: 'dropped', count: 10 }, end];
  const take = followPeers([peer('b', lines)], new AbortController().signal);
  await new Promise(setImmediate);
  expect(take()).toMatchObject([
    ...Array<object>(3).fill({ type: 'log', gateway: 'b' }),
    { type: 'unreachable', gateway: 'b', message: 'the process stops' },
    { type: 'dropped', count: 12 },
  ]);
  expect(take()).toEqual([]);
});
