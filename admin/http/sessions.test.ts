import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { LocalState } from '../../backend/filesystem/local_state.ts';
import { readEndedSessions } from '../../iam/store/ended_sessions.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { sessionLifetimeMs, Sessions } from './sessions.ts';

const key = {
  accessKeyId: 'AK',
  secretAccessKey: 'secret',
  accountId: '1',
  displayName: 'a',
  admin: false,
  policy: [],
};
let directory: string;
let state: LocalState;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-sessions-'));
  state = await LocalState.open(join(directory, 'state'));
});
afterAll(async () => {
  await state.close();
  await rm(directory, { recursive: true });
});

function gateway({ cluster = 'ours', nowMs = 0, secretAccessKey = 'secret' } = {}): Sessions {
  const credentials = { find: async () => ({ ...key, secretAccessKey }) };
  return new Sessions({ clusterSecret: Buffer.from(cluster), credentials, state, clock: () => nowMs });
}

async function begin() {
  const session = await gateway().begin(key);
  return { ...session, cookies: [session.cookie], kind: 'csrf', token: session.csrf } as const;
}

test('a session is valid in its cluster until it expires or the secret changes', async () => {
  const session = await begin();
  expect(await gateway({ nowMs: sessionLifetimeMs - 1 }).verify(session)).toMatchObject({ credential: key });
  for (const change of [{ nowMs: sessionLifetimeMs }, { cluster: 'other' }, { secretAccessKey: 'new' }]) {
    expect(await gateway(change).verify(session)).toBeUndefined();
  }
});

test('cookie and token must belong together', async () => {
  const [session, other] = [await begin(), await begin()];
  for (const token of ['', other.csrf, session.link]) {
    expect(await gateway().verify({ ...session, token })).toBeUndefined();
  }
  for (const cookie of ['', '.', other.cookie, `x${session.cookie}`, session.cookie.slice(0, -1)]) {
    expect(await gateway().verify({ ...session, cookies: [cookie] })).toBeUndefined();
    expect(await gateway().verify({ ...session, cookies: [cookie, session.cookie] })).toBeDefined();
  }
});

test('parallel logouts end just their sessions', async () => {
  const [kept, ...ended] = await Promise.all([begin(), begin(), begin(), begin()]);
  await Promise.all(ended.map((session) => gateway().end(session)));
  for (const session of ended) expect(await gateway().verify(session)).toBeUndefined();
  expect(await gateway().verify(kept)).toBeDefined();
});

test('the list of logouts is bounded, and no session returns when it overflows', async () => {
  const sessions = await Promise.all(Array.from({ length: 260 }, begin));
  for (const session of sessions) await gateway().end(session);
  expect((await readEndedSessions(state, key)).logouts.length).toBeLessThan(256);
  for (const session of sessions) expect(await gateway().verify(session)).toBeUndefined();
  expect(await gateway().verify(await begin())).toBeDefined();
});

test('without a quorum, a session is accepted only where a stale read is allowed', async () => {
  const session = await begin();
  const get = state.get.bind(state);
  using _spy = vi
    .spyOn(state, 'get')
    .mockImplementation(async (table, row, options?: { consistency?: string }) => {
      if (options?.consistency !== 'stale') throw new UnavailableError('no leader');
      return get(table, row);
    });
  await expect(gateway().verify(session)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  expect(await gateway().verify(session, { allowStale: true })).toBeDefined();
});

test('the config can shorten sessions', async () => {
  const ports = {
    clusterSecret: Buffer.from('ours'),
    credentials: { find: async () => key },
    state,
    clock: () => 0,
  };
  expect(await new Sessions({ ...ports, lifetimeMs: 60_000 }).begin(key)).toMatchObject({
    expiresMs: 60_000,
  });
});
