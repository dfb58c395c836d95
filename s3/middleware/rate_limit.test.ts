import { hash, randomBytes } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Credential } from '../../auth/credentials.ts';
import { RateLimiter } from '../../backend/rate_limits/rate_limiter.ts';
import { StoredRateLimits, type RateLimit, type Tenant } from '../../backend/rate_limits/rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { RequestObservation } from '../observe.ts';
import {
  alice,
  aliceOwner,
  bob,
  openHarness,
  textOf,
  type Harness,
  type TestRequest,
} from '../testing/harness.ts';

const { accountId } = alice;
const account: Tenant = { kind: 'account', accountId, name: accountId };
const user: Tenant = { kind: 'user', accountId, name: 'Alice' };
const bucket = (name: string): Tenant => ({ kind: 'bucket', accountId, name });

const secondKey: Credential = { ...alice, accessKeyId: 'AKIASECOND' };
const colleague: Credential = { ...alice, accessKeyId: 'AKIACAROL', displayName: 'carol' };
const role: Credential = {
  ...alice,
  accessKeyId: 'AKIAROLE',
  principal: { kind: 'role', name: 'alice', path: '/', id: 'r', sessionName: 's' },
};

const site: Credential = { ...bob, accessKeyId: 'AKIASITE', isSite: true };

const rate = 64 * 1024;
const content = randomBytes(5 * rate);

let clock: ManualClock;
let limits: StoredRateLimits;
let s3: Harness;
let seen: RequestObservation[];
beforeEach(async () => {
  clock = new ManualClock();
  const state = new MemoryState();
  limits = new StoredRateLimits(state, async () => undefined);
  seen = [];
  const known = [alice, bob, secondKey, colleague, role, site];
  s3 = await openHarness({
    credentials: { find: async (id) => known.find(({ accessKeyId }) => accessKeyId === id) },
    rateLimiter: new RateLimiter({ state, clock, logger: quietLogger }),
    websiteDomain: 'web.test',
    metrics: { requestStarted: () => undefined, requestFinished: (one) => void seen.push(one) },
  });
  await s3.backend.addBucket('mine', { owner: aliceOwner });
  await s3.backend.addBucket('open', { owner: aliceOwner, public: true });
  for (const target of ['/mine/k', '/open/k']) await s3.send({ method: 'PUT', target, body: 'x' });
  await s3.send({ method: 'PUT', target: '/mine/large', body: content });
});

async function limit(...all: readonly RateLimit[]): Promise<void> {
  for (const one of all) await limits.set(one);
  await clock.advance(5000);
}

async function status(request: TestRequest): Promise<number> {
  const answer = await s3.send(request);
  await answer.arrayBuffer();
  return answer.status;
}

async function statuses(...requests: readonly TestRequest[]): Promise<number[]> {
  const all = [];
  for (const request of requests) all.push(await status(request));
  return all;
}

/** Moves the clock whenever something waits for it, and returns the result with the seconds that this took. */
async function timed<T>(work: Promise<T>): Promise<[T, number]> {
  const startMs = clock.monotonicMs();
  let isDone = false as boolean;
  const ended = work.finally(() => (isDone = true));
  while (!isDone) await clock.advance(waiting() > 0 ? 20 : 0);
  return [await ended, (clock.monotonicMs() - startMs) / 1000];
}

let sleeps = 0;
const waiting = (): number => sleeps;
beforeEach(() => {
  sleeps = 0;
  const after = clock.after.bind(clock);
  // Real disks take any time, which must not count. Only the limiter's rounds sleep for a whole second.
  clock.after = (delayMs, callback) => {
    let counted = delayMs < 1000 ? 1 : 0;
    sleeps += counted;
    const cancel = after(delayMs, callback);
    return () => {
      sleeps -= counted;
      counted = 0;
      cancel();
    };
  };
});

const get = (as: Credential | null = alice, target = '/mine/k'): TestRequest => ({ target, as });

describe('requests', () => {
  test('above the limit get SlowDown, which names the limit and is counted', async () => {
    await limit({ ...user, requestsPerSecond: 2 });
    expect(await statuses(get(), get())).toEqual([200, 200]);
    const refused = await s3.send(get());
    const xml = await refused.text();
    expect([refused.status, refused.headers.get('retry-after')]).toEqual([503, '1']);
    expect(textOf(xml, 'Code')).toBe('SlowDown');
    expect(textOf(xml, 'Message')).toContain('The user has reached its limit of requests');
    expect(seen.at(-1)?.rateRefusal).toEqual({ kind: 'user', name: `${accountId}:Alice`, rate: 'requests' });
    await clock.advance(500);
    expect(await statuses(get(), get())).toEqual([200, 503]);
  });

  test("of all keys of a user count for it, but not those of a colleague or of a role with the user's name", async () => {
    await limit({ ...user, requestsPerSecond: 1 });
    expect(await statuses(get(), get(secondKey), get(colleague), get(role))).toEqual([200, 503, 200, 200]);
  });

  test('of users, roles and anonymous readers count for the account, and those of other accounts do not', async () => {
    await limit({ ...account, requestsPerSecond: 3 });
    const [anonymous, foreign] = [get(null, '/open/k'), get(bob, '/open/k')];
    expect(await statuses(foreign, get(colleague), get(role), anonymous)).toEqual([200, 200, 200, 200]);
    expect(await statuses(get(), anonymous, foreign)).toEqual([503, 503, 200]);
  });

  test('that are forged or denied use up nothing', async () => {
    await limit(...[account, user, bucket('mine')].map((tenant) => ({ ...tenant, requestsPerSecond: 1 })));
    const forged = get({ ...alice, secretAccessKey: 'guessed' });
    const upload = { method: 'PUT', target: '/mine/k', body: 'y', as: bob };
    expect(await statuses(forged, get(null), get(bob), upload)).toEqual([403, 403, 403, 403]);
    expect(await statuses(get(), get())).toEqual([200, 503]);
  });

  test('of a paired site meet no limit', async () => {
    await limit({ ...bucket('mine'), requestsPerSecond: 1 });
    expect(await statuses(get(), get())).toEqual([200, 503]);
    expect(await status(get(site))).not.toBe(503);
  });

  test('that one limit refuses do not count for another', async () => {
    await limit({ ...account, requestsPerSecond: 3 }, { ...bucket('mine'), requestsPerSecond: 1 });
    // These arrive together, so all pass the check before the metadata is read.
    expect((await Promise.all([get(), get(), get()].map(status))).sort()).toEqual([200, 503, 503]);
    const other = get(alice, '/open/k');
    expect(await statuses(other, other, other)).toEqual([200, 200, 503]);
  });

  test('that are refused change nothing', async () => {
    await limit({ ...bucket('mine'), requestsPerSecond: 1 });
    const puts = ['a', 'b', 'c'].map((key) => ({ method: 'PUT', target: `/mine/${key}`, body: key }));
    const answers = await Promise.all(puts.map(status));
    expect(answers.toSorted()).toEqual([200, 503, 503]);
    await limit(bucket('mine'));
    expect(await statuses(...puts.map(({ target }) => ({ target })))).toEqual(
      answers.map((answer) => (answer === 200 ? 200 : 404)),
    );
  });

  test('that delete many keys are refused as a whole, because clients repeat only that', async () => {
    await limit({ ...bucket('mine'), requestsPerSecond: 1 });
    const deletions = ['k', 'large'].map((key) => {
      const body = `<Delete><Object><Key>${key}</Key></Object></Delete>`;
      const headers = { 'content-md5': hash('md5', body, 'base64') };
      return { method: 'POST', target: '/mine?delete', headers, body };
    });
    const answers = await Promise.all(deletions.map(status));
    expect(answers.toSorted()).toEqual([200, 503]);
    await limit(bucket('mine'));
    expect(await statuses(get(), get(alice, '/mine/large'))).toEqual(
      answers.map((answer) => (answer === 200 ? 404 : 200)),
    );
  });

  test("for a website's folder get SlowDown, and not the error of a missing page", async () => {
    const body =
      '<WebsiteConfiguration><IndexDocument><Suffix>k</Suffix></IndexDocument></WebsiteConfiguration>';
    const statement = {
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: 'arn:aws:s3:::mine/docs/*',
    };
    const policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
    await s3.send({ method: 'PUT', target: '/mine?website', body });
    await s3.send({ method: 'PUT', target: '/mine?policy', body: policy });
    await s3.send({ method: 'PUT', target: '/mine/docs/k', body: 'x' });
    await limit({ ...account, requestsPerSecond: 1 });
    const visit = { target: '/docs', as: null, host: 'mine.web.test' };
    expect(await statuses(visit, visit)).toEqual([302, 503]);
  });

  test("for a bucket don't meet the limit of another account's earlier bucket with that name", async () => {
    await limit({ ...bucket('mine'), accountId: bob.accountId, requestsPerSecond: 1 });
    expect(await statuses(get(), get())).toEqual([200, 200]);
  });

  test('for a website count, and a copy counts for both buckets', async () => {
    const body =
      '<WebsiteConfiguration><IndexDocument><Suffix>k</Suffix></IndexDocument></WebsiteConfiguration>';
    await s3.send({ method: 'PUT', target: '/open?website', body });
    await limit({ ...account, requestsPerSecond: 1 });
    const visit = { target: '/', as: null, host: 'open.web.test' };
    expect(await status(visit)).toBe(200);
    expect((await s3.send(visit)).headers.get('retry-after')).toBe('1');
    await limit(account, ...['mine', 'open'].map((name) => ({ ...bucket(name), requestsPerSecond: 1 })));
    const copy = { method: 'PUT', target: '/mine/copy', headers: { 'x-amz-copy-source': '/open/k' } };
    expect(await statuses(copy, get(), visit)).toEqual([200, 503, 503]);
  });
});

describe('bytes', () => {
  const download = async (target = '/mine/large'): Promise<Buffer> =>
    Buffer.from(await (await s3.send({ target })).arrayBuffer());

  test.each([account, user, bucket('mine')])(
    'of a large download move at the rate of the $kind',
    async (tenant) => {
      await limit({ ...tenant, bytesPerSecond: rate });
      const [bytes, seconds] = await timed(download());
      expect(bytes.equals(content)).toBe(true);
      expect(seconds).toBeCloseTo(4, 0);
      expect(seen.at(-1)?.wasPaced).toBe(true);
    },
  );

  const copying = { 'x-amz-copy-source': '/mine/large' };
  test.each<[string, TestRequest]>([
    ['an upload', { method: 'PUT', target: '/mine/new', body: content }],
    ['a copy', { method: 'PUT', target: '/mine/new', headers: copying }],
    ['a copy to another bucket', { method: 'PUT', target: '/open/new', headers: copying }],
  ])('of %s move at the rate, and arrive unchanged', async (_name, request) => {
    await limit({ ...bucket('mine'), bytesPerSecond: rate });
    const [answer, seconds] = await timed(status(request));
    expect(answer).toBe(200);
    expect(seconds).toBeCloseTo(4, 0);
    await limit(bucket('mine'));
    expect((await download(request.target)).equals(content)).toBe(true);
  });

  test('are shared by sixteen transfers, and further ones are refused until these end', async () => {
    await limit({ ...account, bytesPerSecond: rate });
    const [answers, seconds] = await timed(
      Promise.all(Array.from({ length: 20 }, () => status({ target: '/mine/large' }))),
    );
    expect(answers.filter((answer) => answer === 503)).toHaveLength(4);
    expect(seconds / (16 * 5)).toBeCloseTo(1, 1);
    expect(seen.filter(({ rateRefusal }) => rateRefusal?.rate === 'bytes')).toHaveLength(4);
    expect((await timed(status({ target: '/mine/large' })))[0]).toBe(200);
  });

  test('of tiny uploads count for the bucket, and those of strangers do not', async () => {
    await limit({ ...bucket('mine'), bytesPerSecond: 16 * 1024 });
    const upload = { method: 'PUT', target: '/mine/tiny', body: content.subarray(0, 4000) };
    for (let i = 0; i < 20; i++) expect(await status({ ...upload, as: bob })).toBe(403);
    const [answers, seconds] = await timed(statuses(...Array.from({ length: 40 }, () => upload)));
    const stored = answers.filter((answer) => answer === 200).length;
    expect(stored).toBeGreaterThanOrEqual(4);
    expect(stored * 4000).toBeLessThanOrEqual((seconds + 3.3) * 16 * 1024);
  });

  test('of a running transfer flow freely once the limit is lifted', async () => {
    await limit({ ...account, bytesPerSecond: 16 * 1024 });
    const answer = await s3.send({ target: '/mine/large' });
    await limits.set(account);
    const [bytes, seconds] = await timed(answer.arrayBuffer());
    expect([bytes.byteLength, seconds < 4]).toEqual([content.length, true]);
  });

  test('of downloads that their clients give up hold no place', async () => {
    await limit({ ...account, bytesPerSecond: rate });
    for (let i = 0; i < 40; i++) {
      const answer = await s3.send({ target: '/mine/large' });
      expect(answer.status).toBe(200);
      await answer.body?.cancel();
    }
  });
});
