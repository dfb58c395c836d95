import { expect, onTestFinished, test, vi } from 'vitest';
import type { Migration, MinioDisksView } from '../../../admin/migration/api.ts';
import { UsageError } from '../../../server/errors.ts';
import { AdminClient } from '../client/admin_client.ts';
import { runInProcess } from '../testing/run_in_process.ts';

vi.mock('node:timers/promises', async (original) => ({
  ...(await original<object>()),
  setTimeout: () => Promise.resolve(),
}));

type Bucket = Partial<Omit<Migration, 'state'>> & { state?: Migration['state']; result?: Migration['state'] };

const none = { count: 0, bytes: 0, examples: [] };
const due = { deleted: { ...none, count: 1 }, hidden: none, markers: none, uploads: none, locked: none };
const refused = (message: string): UsageError => new UsageError(message, { kind: 'refused' });

/** Stands in for the admin API. Copying and verifying each last for one listing. `before` sees each call first. */
function serve(
  buckets: Record<string, Bucket>,
  { before, disks }: { before?: (call: string) => void; disks?: Partial<MinioDisksView> } = {},
) {
  const orders: string[] = [];
  const base = {
    remote: 'old',
    state: 'copying',
    versions: 1,
    bytes: 1,
    checked: 0,
    problems: 0,
    notes: [],
    error: null,
  };
  const viewOf = (bucket: string) => ({ ...base, bucket, ...buckets[bucket] });
  const answer = (route: string, bucket = ''): unknown => {
    const verb = route.split('/').at(-1)!;
    before?.(`${verb} ${bucket}`.trim());
    if (verb === 'lifecycle-preview') return due;
    if (verb !== 'migrations') {
      orders.push(`${verb} ${bucket}`);
      buckets[bucket]!.state = verb === 'verify' ? 'verifying' : 'finished';
      return viewOf(bucket);
    }
    const migrations = Object.keys(buckets).map(viewOf);
    for (const one of Object.values(buckets).filter(({ paused }) => paused !== true)) {
      if (one.state === 'verifying') one.state = one.result ?? 'verified';
      if ((one.state ?? 'copying') === 'copying') one.state = 'copied';
    }
    return {
      migrations,
      minio_disks: disks && { buckets: [], warnings: [], steps: [], notes: [], ...disks },
    };
  };
  const call = (route: string, input?: { path: { bucket: string } }) =>
    Promise.resolve().then(() => answer(route, input?.path.bucket));
  const client = vi.spyOn(AdminClient, 'open').mockResolvedValue({ call } as unknown as AdminClient);
  onTestFinished(() => client.mockRestore());
  return orders;
}

const finish = (...words: string[]) => runInProcess(['admin', 'migrate', 'finish', '-wait', ...words]);

test('verifies only where it is needed, and finishes', async () => {
  const orders = serve({
    a: {},
    b: { state: 'verified' },
    c: { state: 'different' },
    d: { state: 'finished' },
  });
  const { code, stdout } = await finish('-json');
  expect(code).toBe(0);
  expect(orders.sort()).toEqual(['finish a', 'finish b', 'finish c', 'verify a', 'verify c']);
  expect(JSON.parse(stdout)).toMatchObject({ migrations: Array(4).fill({ state: 'finished' }) as unknown });
});

test('fails on a difference, which status -wait does not, and finishes the others', async () => {
  const orders = serve({ a: { result: 'different' }, b: {}, c: { state: 'different', result: 'different' } });
  const { code, stderr } = await finish();
  expect(code).toBe(1);
  expect(stderr).toMatch(/a is not finished: it differs from its source; .*migrate report -bucket a'/);
  expect(orders.sort()).toEqual(['finish b', 'verify a', 'verify b', 'verify c']);
  expect(await runInProcess(['admin', 'migrate', 'status', '-wait'])).toMatchObject({ code: 0 });
  expect(await finish('-accept-losses', '-bucket', 'a')).toMatchObject({
    stderr: expect.stringContaining('excludes -wait') as unknown,
  });
});

test("does not wait for a bucket whose files were freed after the metadata's time", async () => {
  const error = "keys of bucket a were freed on MinIO's disks after the time of this metadata";
  const buckets: Record<string, Bucket> = { a: { remote: 'minio:disks', error }, b: {} };
  const warnings = ["the metadata is from before some of MinIO's files were freed"];
  const orders = serve(buckets, { disks: { warnings } });
  const { code, stderr } = await finish();
  expect(code).toBe(1);
  expect(stderr).toContain(`a is not finished: ${error}`);
  expect(orders).toEqual(['verify b', 'finish b']);
});

test('leaves alone what is paused, not named, or started later', async () => {
  const buckets: Record<string, Bucket> = { a: {}, b: { paused: true, state: 'copied' }, c: {} };
  const orders = serve(buckets, {
    before: (call) => {
      if (call === 'verify c') buckets['late'] = {};
    },
  });
  expect(await finish('-bucket', 'a')).toMatchObject({ code: 0 });
  expect(orders).toEqual(['verify a', 'finish a']);
  const { code, stderr } = await finish();
  expect(code).toBe(1);
  expect(stderr).toContain('b is not finished: it is paused');
  expect(orders.slice(2)).toEqual(['verify c', 'finish c']);
});

test('speaks of lifecycle rules before it waits, and starts none that delete without a choice', async () => {
  const orders = serve({ a: { has_lifecycle: true } });
  const { code, output } = await finish();
  expect(code).toBe(1);
  expect(output).toMatch(/^s3d: a has lifecycle rules/);
  expect(orders).toEqual(['verify a']);
  expect(await finish('-lifecycle', 'start')).toMatchObject({ code: 0 });
});

test.each([
  ['Clients have found new objects at the source of bucket a. Verify it again.', 3],
  ['Bucket a has lifecycle rules of its own.', 0],
])('after the refusal "%s", it verifies %i times', async (message, times) => {
  const before = (call: string): void => {
    if (call === 'finish a') throw refused(message);
  };
  const orders = serve({ a: { state: 'verified' } }, { before });
  const { code, stderr } = await finish();
  expect(code).toBe(1);
  expect(stderr).toContain(message);
  expect(orders).toEqual(Array(times).fill('verify a'));
});

test('outlasts a restart of some minutes at each step, but not a server that stays away', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const outages = new Set(['verify a', 'finish a']);
  const before = (call: string): void => {
    if (!outages.delete(call) && call !== 'verify b') return;
    vi.advanceTimersByTime(300_000);
    throw new UsageError('no answer', { kind: 'unreachable' });
  };
  serve({ a: {}, b: {} }, { before });
  expect(await finish('-bucket', 'a')).toMatchObject({ code: 0 });
  expect(await finish('-detailed-exit-code')).toMatchObject({ code: 69 });
});

test('finishes nothing after Ctrl-C', async () => {
  const before = (call: string): void => {
    if (call === 'lifecycle-preview a') process.listeners('SIGINT').at(-1)?.('SIGINT');
  };
  const orders = serve(
    { a: { state: 'verified', has_lifecycle: true }, b: { state: 'verified' } },
    { before },
  );
  const { code, stderr } = await finish('-lifecycle', 'start');
  expect([code, orders]).toEqual([130, []]);
  expect(stderr).toContain('migrate finish -lifecycle start -wait');
});

test('a bucket that could not move in is no success', async () => {
  serve({ a: { remote: 'minio:disks' } }, { disks: { buckets: [{ bucket: 'b', stage: 'waiting' }] } });
  const { code, output } = await finish();
  expect(code).toBe(1);
  expect(output).toMatch(/^s3d: b could not move in.*a: finished.*b is not finished/s);
  expect(await finish('-bucket', 'a')).toMatchObject({ code: 0 });
  expect((await finish('-bucket', 'b')).stderr).toContain('could not move in');
});

test('clients may delete a finished bucket meanwhile', async () => {
  const buckets: Record<string, Bucket> = { a: {}, b: { state: 'finished' } };
  serve(buckets, {
    before: (call) => {
      if (call === 'verify a') delete buckets['b'];
    },
  });
  expect(await finish()).toMatchObject({ code: 0 });
});
