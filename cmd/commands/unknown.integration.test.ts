import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { runInProcess } from './testing/run_in_process.ts';

// Each pause between two polls takes no time, and counts as 20 seconds.
vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  setTimeout: async () => void vi.advanceTimersByTime(20_000),
}));
beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => vi.useRealTimers());

/** The answers to GET requests by path, in their order. The last one is repeated. */
type Script = Readonly<Record<string, readonly (object | 'fails' | 'breaks')[]>>;

/** Runs `s3d admin` against a listener that follows the script, and accepts every order. */
async function admin(command: string, script: Script): ReturnType<typeof runInProcess> {
  const left = new Map(Object.entries(script).map(([path, answers]) => [path, [...answers]]));
  const server = createServer(({ method, url = '' }, response) => {
    const answers = left.get(url.split('?')[0] ?? '') ?? [method === 'GET' ? 'fails' : { skipped_nodes: [] }];
    const answer = answers.length > 1 ? answers.shift() : answers[0];
    if (answer === 'breaks') response.destroy();
    else if (answer === 'fails') response.writeHead(503).end('{"message":"no leader"}');
    else response.end(JSON.stringify(answer));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return runInProcess(['admin', ...command.split(' '), '-url', url, '-detailed-exit-code'], {
    S3D_ACCESS_KEY_ID: 'AK',
    S3D_SECRET_ACCESS_KEY: 'secret',
  });
}

// These answers have no optional field, like those of an older gateway.
const rebalance = { active: false, objects_left: 0, objects_moved: 0, waiting: 0 };
const repair = { objects: 0, reasons: [], by_spare: [], rebalance };
const healed = { active: false, comparison_left: null, last_comparison: null, repair };
const nodes = (state: string, membership = 'active') => ({ nodes: [{ id: 1, state, membership }], repair });
const scrub = (state: string) => ({
  paused: false,
  bytes_per_s: 1,
  interval_s: 1,
  nodes: [{ id: 1, state, total_bytes: null }],
});
const migrations = (state: string, buckets = ['a', 'b']) => ({
  migrations: buckets.map((bucket) => ({
    bucket,
    remote: 'r',
    state,
    versions: 1,
    bytes: 1,
    checked: 1,
    problems: 0,
    notes: [],
    error: null,
  })),
});
const routes = (backlog: number) => ({
  routes: [
    {
      bucket: 'a',
      remote: 'r',
      destination: 'd',
      backlog,
      backlog_bytes: 0,
      failed: 0,
      failures: [],
      last_error: null,
    },
  ],
});
const object = (state: string) => ({
  size: 1,
  next_part: null,
  parts: [{ size: 1, storage: 'file', state }],
});

describe.each<[string, Script]>([
  ['heal start -wait', { '/nodes': [nodes('up')], '/heal': [healed] }],
  ['heal status -wait', { '/nodes': [nodes('down', 'drained')], '/heal': [healed] }],
  ['scrub start -wait', { '/scrub': [scrub('idle')] }],
  ['scrub status -wait', { '/scrub': [scrub('unsupported')] }],
  ['rebalance status -wait', { '/rebalance': [rebalance] }],
  ['node remove 1 -wait', { '/nodes': [nodes('removed', 'removed')] }],
  ['migrate status -wait', { '/migrations': [migrations('copied')] }],
  ['migrate verify', { '/migrations': [migrations('verified')] }],
  ['replication status -wait', { '/replication': [routes(0)] }],
  ['replication compare a', { '/replication/a/compare': [{ compared: 1, differences: [], next: null }] }],
  ['tier recall COLD -wait', { '/tiers': [{ tiers: [{ name: 'COLD', state: 'recalled' }] }] }],
  ['object inspect abc k -quick', { '/buckets/abc/inspect': [object('unchecked')] }],
])('%s', (command, good) => {
  test('succeeds only if each source answers', async () => {
    expect(await admin(command, good)).toMatchObject({ code: 0 });
    for (const path of Object.keys(good)) {
      expect(await admin(command, { ...good, [path]: ['fails'] }), path).toMatchObject({ code: 75 });
      expect(await admin(command, { ...good, [path]: ['breaks'] }), path).toMatchObject({ code: 69 });
    }
  });
});

const copied = migrations('copied');
test.each<[command: string, says: string, code: number, Script]>([
  ['heal start -wait', 'node 1 is down', 75, { '/nodes': [nodes('down')], '/heal': [healed] }],
  [
    'heal status -wait',
    'node 1 is suspect',
    75,
    { '/nodes': [nodes('up'), nodes('suspect')], '/heal': [healed] },
  ],
  [
    'heal status -wait',
    'does not answer',
    75,
    { '/nodes': [nodes('up')], '/heal': [{ ...healed, protection: null }] },
  ],
  ['scrub start -wait', 'still paused', 75, { '/scrub': [scrub('paused')] }],
  ['scrub start -wait', 'earlier version', 75, { '/scrub': [scrub('unsupported')] }],
  ['node remove 2 -wait', 'does not list node 2', 75, { '/nodes': [nodes('up')] }],
  ['migrate status -wait', 'cancelled', 66, { '/migrations': [migrations('copying'), { migrations: [] }] }],
  ['migrate verify', 'cancelled', 66, { '/migrations': [copied, copied, migrations('verified', ['a'])] }],
  ['replication status -wait', 'removed or disabled', 65, { '/replication': [routes(5), { routes: [] }] }],
  ['object inspect abc k', 'not all content was read', 75, { '/buckets/abc/inspect': [object('unchecked')] }],
])('%s does not succeed without knowing: %s', async (command, says, code, script) => {
  const ended = await admin(command, script);
  expect(ended).toMatchObject({ code });
  expect(ended.output).toContain(says);
});

test('the waiting outlasts a short time without knowledge, and any time of work', async () => {
  const [running, silent] = [scrub('running'), scrub('unreachable')];
  const answers = [
    ...Array<object>(9).fill(running),
    silent,
    'fails',
    running,
    silent,
    scrub('idle'),
  ] as const;
  expect(await admin('scrub status -wait', { '/scrub': answers })).toMatchObject({ code: 0 });
});
