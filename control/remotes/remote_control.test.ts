import { randomBytes } from 'node:crypto';
import { beforeEach, expect, it } from 'vitest';
import { remoteRows } from '../../backend/remotes/remote_rows.ts';
import {
  StoredRemotes,
  type RemoteAccess,
  type RemoteConnection,
} from '../../backend/remotes/stored_remotes.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { SecretSealer } from '../../iam/store/sealed_secret.ts';
import { openHarness } from '../../s3/testing/harness.ts';
import { TestRemotes } from '../../s3/testing/remotes.ts';
import { RemoteControl } from './remote_control.ts';

const fields = { endpoint: 'https://s3.test', access_key_id: 'key', secret_access_key: 'the first secret' };
const clock = new ManualClock();
let state: MemoryState;
let far: TestRemotes;
let uses: string[];
let connected: RemoteAccess[];
let control: RemoteControl;

async function openGateway(clusterSecret = 'ours'): Promise<RemoteControl> {
  const sealer = new SecretSealer({ clusterSecret: Buffer.from(clusterSecret), randomBytes });
  const bucket = await far.bucket({ remote: 'far', bucket: 'photos' });
  function connect(access: RemoteAccess): RemoteConnection {
    connected.push(access);
    return { bucket: () => bucket, listBuckets: () => far.listBuckets('far') };
  }
  return new RemoteControl({
    stored: new StoredRemotes({ state, sealer, connect, clock }),
    state,
    uses: [async () => uses],
  });
}

beforeEach(async () => {
  [state, uses, connected] = [new MemoryState(), [], []];
  far = new TestRemotes({ far: await openHarness() });
  control = await openGateway();
  await control.add('far', fields);
});

it('encrypts the secret for one cluster and one endpoint', async () => {
  const bytes = (await state.get('state', remoteRows.at('far').key))!;
  expect(Buffer.from(bytes).includes(fields.secret_access_key)).toBe(false);
  expect((await (await openGateway('another')).test('far')).problem).toContain("can't be decrypted");
  await state.set(
    'state',
    remoteRows.at('far').key,
    remoteRows.encode({ ...remoteRows.decode(bytes), endpoint: 'https://other.test' }),
  );
  expect((await control.test('far')).problem).toContain("can't be decrypted");
  expect((await control.update('far', fields)).ok).toBe(true);
});

it('brings a new key to other gateways, which otherwise keep their connections', async () => {
  const { stored } = await openGateway();
  await stored.listBuckets('far');
  await control.update('far', { secret_access_key: 'second' });
  await control.update('far', { bandwidth: 1e6 });
  connected = [];
  for (let round = 0; round < 2; round++) {
    await clock.advance(1000);
    await stored.listBuckets('far');
  }
  expect(connected).toMatchObject([{ secretAccessKey: 'second', bytesPerSecond: 1e6 }]);
});

it('neither replaces a remote, nor removes one that is in use', async () => {
  await expect(control.add('far', fields)).rejects.toMatchObject({ code: 'RemoteExists' });
  uses = ['the migration of bucket photos'];
  await expect(control.remove('far')).rejects.toThrow('is used by the migration of bucket photos');
  uses = [];
  await control.remove('far');
  await expect(control.stored.listBuckets('far')).rejects.toMatchObject({ code: 'NoSuchRemote' });
});

it.each([
  [{ endpoint: 'https://other.test' }, 'needs the secret too'],
  [{ access_key_id: 'other' }, 'needs the secret too'],
  [{ endpoint: 's3.test:9000' }, 'must be a URL'],
  [{ endpoint: 'https://s3.test/photos' }, 'no bucket, path or key'],
  [{ endpoint: 'https://key:secret@s3.test' }, 'no bucket, path or key'],
  [{ ca: 'ca.pem' }, 'PEM format'],
])('refuses the change %j', async (changes, message) => {
  await expect(control.update('far', changes)).rejects.toThrow(message);
});

it.each([
  [403, '<Error><Code>RequestTimeTooSkewed</Code></Error>', 'clocks'],
  [403, '<Error><Code>AccessDenied</Code></Error>', 'test one by its name'],
  [200, '<!doctype html><html></html>', 'web console'],
])('explains the answer %i %s', async (status, body, advice) => {
  far.intercept = async () => new Response(body, { status });
  expect((await control.test('far')).advice).toContain(advice);
});
