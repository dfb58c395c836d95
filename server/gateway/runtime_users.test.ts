import { pino } from 'pino';
import { expect, test, vi } from 'vitest';
import { diskUsers } from '../../backend/migration/disks/rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import type { ProcessContext } from '../process/context.ts';
import { openProviders } from './providers.ts';
import { openUsers } from './runtime_users.ts';

vi.mock('./providers.ts', { spy: true });

test("a claim gets no built-in policy while the policies on MinIO's disks are missing", async () => {
  const auth = [
    { access_key_id: 'root', secret_access_key: 'secret', account_id: '1', name: 'root', policy: [] },
  ];
  const config = { auth, oidc: [], minio: { disks: ['/data'], host_disks: [] }, proxy: { trusted: [] } };
  const settings = { current: config, dialect: dialects.minio, onChange: () => undefined };
  const context = {
    config,
    settings,
    identity: { secret: Buffer.alloc(32) },
    clock: Date.now,
    logger: pino({ enabled: false }),
  };
  const state = new MemoryState();
  const { directory } = openUsers(context as unknown as ProcessContext, state);
  const isGiven = async (): Promise<boolean> => {
    const policy = { accountId: '1', name: 'readwrite' };
    await vi.mocked(openProviders).mock.lastCall?.[1].storeBuiltIn?.(policy);
    return (await directory.find({ kind: 'policy', ...policy })) !== undefined;
  };
  expect(await isGiven()).toBe(false);
  await diskUsers.write(state, { failure: 'they are encrypted', notes: [] });
  expect(await isGiven()).toBe(false);
  await diskUsers.write(state, { failure: undefined, notes: [] });
  expect(await isGiven()).toBe(true);
});
