import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openStore } from '../../control/apply/testing/store.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { alice, bob } from '../../s3/testing/harness.ts';
import { loadConfig } from '../config/load.ts';
import { Shutdown } from '../process/shutdown.ts';
import { DeclaredState } from './declared_state.ts';

const user = (secret: string, more = ''): string =>
  `[users.ann]\nkeys = [{ access_key_id = "ann-1", secret_access_key = "${secret}"${more} }]`;

/** Returns a store, and a function that starts a gateway of it with a declaration. */
async function openGateways() {
  const store = await openStore();
  const folder = await mkdtemp(join(tmpdir(), 's3d-apply-'));
  const shutdown = new Shutdown(quietLogger);
  onTestFinished(async () => {
    await shutdown.close(1000);
    await rm(folder, { recursive: true });
  });
  const auth = `access_key_id = "root"\nsecret_access_key = "secret-of-root"\nname = "root"\naccount_id = "${alice.accountId}"`;
  await writeFile(join(folder, 'config'), `version = "1.0"\napply.file = "store.toml"\n[[auth]]\n${auth}`);
  const config = await loadConfig(join(folder, 'config'), { basePath: folder });
  const start = async (text: string): Promise<DeclaredState> => {
    await writeFile(join(folder, 'store.toml'), text);
    const identity = { secret: Buffer.alloc(32, 1) };
    const declared = new DeclaredState({
      config,
      flags: { shardsOnly: false },
      identity,
      shutdown,
      logger: quietLogger,
      fatal: vi.fn(),
    });
    await declared.start({ ...store, s3: store.s3.app, view: { obstacles: async () => [] } });
    return declared;
  };
  const secretOfAnn = async (): Promise<string | undefined> =>
    (await store.credentials.findCurrent('ann-1'))?.secretAccessKey;
  return { ...store, start, secretOfAnn };
}

test('a start brings back no key that was disabled, removed or replaced', async () => {
  const { start, apply, secretOfAnn } = await openGateways();
  await start(user('first-private-secret'));
  await start(user('second-private-secret'));
  await start(user('first-private-secret'));
  expect(await secretOfAnn()).toBe('second-private-secret');

  await apply(user('second-private-secret', ', disabled = true'));
  await start(user('second-private-secret', ', disabled = false'));
  expect(await secretOfAnn()).toBeUndefined();

  await apply('[users]', { prune: true });
  await start(user('second-private-secret'));
  expect(await secretOfAnn()).toBeUndefined();
  await start(user('third-private-secret'));
  expect(await secretOfAnn()).toBe('third-private-secret');
});

test('a gateway is not ready until the database has answered', async () => {
  const { start, state, secretOfAnn } = await openGateways();
  const away = vi.spyOn(state, 'get').mockRejectedValue(new UnavailableError('no leader'));
  await expect(start('[buckets.photos]\ncors.CORSRules = [{}]')).rejects.toMatchObject({
    name: 'UsageError',
  });
  const declared = await start(user('first-private-secret'));
  expect(declared.obstacles()).toHaveLength(1);
  away.mockRestore();
  await vi.waitFor(() => expect(declared.obstacles()).toEqual([]), { timeout: 20_000 });
  expect(await secretOfAnn()).toBe('first-private-secret');
});

test('a mistake stops the start, but a conflict with the store does not', async () => {
  const { start, s3 } = await openGateways();
  await expect(start('[users.ann]\ngroups = ["staf"]')).rejects.toThrow(
    /store.toml: users.ann.groups\[0\]: /,
  );
  await s3.send({ method: 'PUT', target: '/photos', as: bob });
  const declared = await start('[buckets.photos]');
  expect([declared.obstacles().length, declared.warnings().length]).toEqual([0, 1]);
  await s3.send({ method: 'DELETE', target: '/photos', as: bob });
  await vi.waitFor(() => expect(declared.warnings()).toEqual([]), { timeout: 20_000 });
  expect((await s3.send({ method: 'HEAD', target: '/photos' })).status).toBe(200);
});

test('a declared policy does not shut the next start out', async () => {
  const { start, s3 } = await openGateways();
  const closed = `[buckets.photos]\npolicy.Statement = [{ Effect = "Deny", Principal = "*", Action = "s3:*", Resource = "arn:aws:s3:::photos" }]`;
  await start(closed);
  await start(`${closed}\nversioning = "Enabled"`);
  const { settings } = await s3.backend.headBucket({ bucket: 'photos', authorize: () => undefined });
  expect(settings.get('versioning')).toBe('Enabled');
});
