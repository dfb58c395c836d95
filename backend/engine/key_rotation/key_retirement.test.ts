import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { KeyringError } from '../../content/encryption/errors.ts';
import { rowKey } from '../../content/encryption/key_register.ts';
import { Keyring } from '../../content/encryption/keyring.ts';
import { fingerprintOf } from '../../content/encryption/wrapping.ts';
import { openEngineAndContext, type Engine, type EngineOptions } from '../engine.ts';
import { stallArchive, whileArchiving } from '../../testing/fake_archiver.ts';
import { KeyRotation } from './key_rotation.ts';
import { encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { decodeContent } from '../rows/content_row.ts';
import {
  authorize,
  bucket,
  get,
  metadata,
  once,
  owner,
  put,
  ring,
  type ReadRing,
} from '../testing/encrypted_objects.ts';
import { openFixture, type Fixture } from '../testing/fixture.ts';

const [first, second, third, fourth] = ['11', '22', '33', '44'].map((byte) => byte.repeat(32)) as [
  string,
  string,
  string,
  string,
];
/** Key files of a rotation: before it, and after its first, second and fourth step. */
const before = ring('a', { a: [first] });
const prepared = ring('a', { a: [first], b: [second] });
const switched = ring('b', { a: [first], b: [second] });
const after = ring('b', { b: [second] });

let fixture: Fixture;

beforeEach(async () => {
  fixture = await openFixture({ encryption: encryptionOf(before) });
  await fixture.engine.createBucket({ bucket, owner, region: 'eu-test-1' });
});
afterEach(async () => {
  await fixture.close();
});

function encryptionOf(readKeyring: ReadRing): NonNullable<EngineOptions['encryption']> {
  return { readKeyring, atRest: true, rotates: false };
}

interface Gateway {
  readonly engine: Engine;
  /** Replaces the key file and reloads it. */
  readonly reload: (readKeyring: ReadRing) => Promise<void>;
}

async function gateway(readKeyring: ReadRing): Promise<Gateway> {
  let current = readKeyring;
  const engine = await fixture.another({ encryption: encryptionOf(() => current()) });
  return {
    engine,
    reload: async (next) => {
      current = next;
      await engine.reloadKeys();
    },
  };
}

async function keysOfContent(): Promise<string[]> {
  const page = await fixture.state.inner.scan({ table: 'objects', prefix: new Uint8Array(0), limit: 1000 });
  const rows = page.items.filter(({ key }) => key.length === 32).map(({ value }) => decodeContent(value));
  return [...new Set(rows.map(({ sealed }) => sealed?.key?.under?.id ?? 'none'))].sort();
}

/** Row that records that clients have named a key for SSE-KMS, as every version writes it. */
function rowOfNamedKey(
  id: string,
  material: string,
): { readonly key: Uint8Array; readonly value: Uint8Array } {
  const name = { id, use: 'kms' as const, fingerprint: fingerprintOf(Buffer.from(material, 'hex')) };
  return { key: rowKey(name), value: encodeRecord(1, { ...name, token: randomBytes(16), retiring: false }) };
}

async function neededBy(engine: Engine): Promise<string[] | undefined> {
  return (await engine.encryptionStatus())?.needed.map(({ id, use }) => `${id} ${use}`).sort();
}

it('retires no key while the metadata has not passed its check', async () => {
  await put(fixture.engine, 'k', Buffer.from('content'));
  Object.assign(fixture.state, { isChecked: () => Promise.resolve(false) });
  const rotating = await gateway(switched);
  expect(await rotating.engine.rotateKeys()).toBe(false);
  expect(await neededBy(rotating.engine)).toContain('a rest');
});

it('retires no key before the archive on the disks has the rotation, however long that takes', async () => {
  await put(fixture.engine, 'k', Buffer.from('content'));
  vi.spyOn(fixture.state, 'timeMs').mockReturnValue(1);
  await stallArchive(fixture.state);
  vi.restoreAllMocks();
  const { engine } = await gateway(switched);
  expect(await engine.rotateKeys()).toBe(false);
  expect(await neededBy(engine)).toContain('a rest');
  expect(await whileArchiving(fixture.state, () => engine.rotateKeys())).toBe(true);
});

describe('a gateway with an old key file', () => {
  it('does not undo a rotation that it slept through, writes nothing under the retired key, and says so', async () => {
    await put(fixture.engine, 'k', Buffer.from('content'));
    const rotating = await gateway(switched);
    expect(await rotating.engine.rotateKeys()).toBe(true);

    const late = await gateway(prepared);
    expect(await late.engine.rotateKeys()).toBe(true);
    expect(await keysOfContent()).toEqual(['b']);
    await expect(put(late.engine, 'late', Buffer.from('x'))).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
    await expect(get(late.engine, 'late')).rejects.toMatchObject({ code: 'NoSuchKey' });
    expect((await get(late.engine, 'k')).toString()).toBe('content');
    expect(late.engine.keyProblems()).toEqual([expect.stringContaining("the key 'a', which is retired")]);
    expect(rotating.engine.keyProblems()).toEqual([]);

    await late.reload(switched);
    expect(late.engine.keyProblems()).toEqual([]);
    await put(late.engine, 'late', Buffer.from('x'));
    expect(await neededBy(await fixture.another({ encryption: encryptionOf(after) }))).toEqual(['b rest']);
  });

  it('that runs goes on wrapping until the old key is retired, and leaves the new one alone', async () => {
    const late = await gateway(prepared);
    await put(late.engine, 'k', Buffer.from('by the late one'));
    const rotating = await gateway(switched);
    await put(rotating.engine, 'new', Buffer.from('by the new one'));
    expect(await late.engine.rotateKeys()).toBe(false);
    await put(late.engine, 'k2', Buffer.from('by the late one'));
    expect(await keysOfContent()).toEqual(['a', 'b']);
    expect(await rotating.engine.rotateKeys()).toBe(true);
    expect(late.engine.keyProblems()).toEqual([]);
    await expect(put(late.engine, 'k3', Buffer.from('x'))).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
    expect(late.engine.keyProblems()).toHaveLength(1);
  });

  it('can not go back to a retired key by reading its key file again', async () => {
    await put(fixture.engine, 'k', Buffer.from('content'));
    const rotating = await gateway(switched);
    expect(await rotating.engine.rotateKeys()).toBe(true);
    await expect(rotating.reload(prepared)).rejects.toMatchObject({ problem: 'retired-key' });
    await put(rotating.engine, 'k2', Buffer.from('goes on'));
    expect(await keysOfContent()).toEqual(['b']);
  });

  it('does not take a key back that was active without ever being used', async () => {
    const rotating = await gateway(switched);
    await put(rotating.engine, 'k', Buffer.from('content'));
    const late = await gateway(prepared);
    expect(await late.engine.rotateKeys()).toBe(false);
    expect(await rotating.engine.rotateKeys()).toBe(true);
    expect(await keysOfContent()).toEqual(['b']);
    await expect(put(late.engine, 'k2', Buffer.from('x'))).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
  });

  it('does not bring back the earlier material of a key for SSE-KMS', async () => {
    const kms = { encryption: { type: 'aws:kms', keyId: 'team' } as const };
    const old = await gateway(ring('a', { a: [first], team: [third, fourth] }));
    await put(old.engine, 'k', Buffer.from('content'), kms);
    const rotating = await gateway(ring('a', { a: [first], team: [fourth, third] }));
    expect(await rotating.engine.rotateKeys()).toBe(true);
    expect(await old.engine.rotateKeys()).toBe(true);
    await expect(put(old.engine, 'k2', Buffer.from('x'), kms)).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
    const later = await gateway(ring('a', { a: [first], team: [fourth] }));
    expect((await get(later.engine, 'k')).toString()).toBe('content');
  });
});

describe('the rotation in the background', () => {
  it('gives the other gateways time to read their key files', async () => {
    await put(fixture.engine, 'k', Buffer.from('content'));
    const clock = new ManualClock();
    const pausesMs: number[] = [];
    const { engine, context } = await openEngineAndContext({
      type: 'filesystem',
      state: fixture.state,
      data: fixture.data,
      region: 'eu-test-1',
      logger: quietLogger,
      gcDelayMs: 1,
      encryption: encryptionOf(switched),
    });
    const { keys } = context.protection;
    if (keys === undefined) throw new Error('the engine has keys');
    const rotation = new KeyRotation(context, keys, {
      delayMs: 150_000,
      clock: {
        nowMs: () => clock.nowMs(),
        monotonicMs: () => clock.monotonicMs(),
        after: (delayMs, callback) => {
          pausesMs.push(delayMs);
          return clock.after(delayMs, callback);
        },
      },
    });
    try {
      rotation.start();
      for (const [turn, pauseMs] of [60_000, 60_000, 30_000].entries()) {
        await vi.waitFor(() => expect(pausesMs).toHaveLength(turn + 1), { timeout: 60_000 });
        expect(pausesMs.at(-1)).toBe(pauseMs);
        expect(await keysOfContent()).toEqual(['a']);
        await clock.advance(pauseMs);
      }
      await vi.waitFor(() => expect(pausesMs).toHaveLength(4), { timeout: 60_000 });
      expect(await neededBy(engine)).toEqual(['b rest']);
    } finally {
      await rotation.close();
      await engine.close();
    }
  });
});

describe('an upload that is under way while keys are rotated', () => {
  const half = Buffer.alloc(200_000, 'half of it ');

  /** Content that pauses in the middle until the keys are rotated and the old one is removed from every key file. */
  async function* rotatedHalfWay(rotate: () => Promise<void>): AsyncGenerator<Uint8Array> {
    yield half;
    await rotate();
    yield half;
  }

  async function rotateAll(uploading: Gateway): Promise<void> {
    await uploading.reload(switched);
    const rotating = await gateway(switched);
    expect(await rotating.engine.rotateKeys()).toBe(true);
    await uploading.reload(after);
  }

  it('is wrapped under the key that is active when it ends', async () => {
    const uploading = await gateway(prepared);
    await put(uploading.engine, 'before', Buffer.from('makes the old key one that is used'));
    const content = Buffer.concat([half, half]);
    await put(uploading.engine, 'k', content, { stream: rotatedHalfWay(() => rotateAll(uploading)) });
    const later = await gateway(after);
    expect((await get(later.engine, 'k')).equals(content)).toBe(true);
    expect(await neededBy(later.engine)).toEqual(['b rest']);
  });

  it('is so in parts, too', async () => {
    const uploading = await gateway(prepared);
    const { engine } = uploading;
    const at = { bucket, key: 'm', authorize };
    const { uploadId } = await engine.createMultipartUpload({ ...at, owner, metadata });
    const big = randomBytes(5 * 1024 ** 2);
    const parts = [];
    for (const [i, stream] of [once(big), rotatedHalfWay(() => rotateAll(uploading))].entries()) {
      const sizeBytes = i === 0 ? big.length : 2 * half.length;
      const part = { partNumber: i + 1, body: { stream, sizeBytes } };
      parts.push({ partNumber: i + 1, etag: (await engine.uploadPart({ ...at, uploadId, ...part })).etag });
    }
    await engine.completeMultipartUpload({ ...at, uploadId, parts });
    const later = await gateway(after);
    expect((await get(later.engine, 'm')).equals(Buffer.concat([big, half, half]))).toBe(true);
  });

  it('is refused where its gateway has only the retired key', async () => {
    const content = Buffer.concat([half, half]);
    const stream = rotatedHalfWay(async () => {
      const rotating = await gateway(switched);
      expect(await rotating.engine.rotateKeys()).toBe(true);
    });
    await put(fixture.engine, 'before', Buffer.from('makes the old key one that is used'));
    await expect(put(fixture.engine, 'k', content, { stream })).rejects.toMatchObject({
      code: 'ServiceUnavailable',
    });
    await expect(get(fixture.engine, 'k')).rejects.toMatchObject({ code: 'NoSuchKey' });
    expect(fixture.data.live.size).toBe(1);
  });

  it('keeps the key that it names for SSE-KMS needed before its first part', async () => {
    const uploading = await gateway(ring('a', { a: [first], team: [third] }));
    const encryption = { type: 'aws:kms', keyId: 'team' } as const;
    const request = { bucket, key: 'm', authorize, owner, metadata, encryption };
    await uploading.engine.createMultipartUpload(request);
    await expect(uploading.reload(before)).rejects.toThrow("lacks the key 'team'");
  });
});

describe('a key that a gateway lacks', () => {
  it('is not taken for one that nothing needs', async () => {
    const kms = { encryption: { type: 'aws:kms', keyId: 'team' } as const };
    const lacking = await gateway(before);
    const full = await gateway(ring('a', { a: [first], team: [third] }));
    await put(full.engine, 'k', Buffer.from('content'), kms);
    expect(await lacking.engine.rotateKeys()).toBe(true);
    expect(await neededBy(full.engine)).toEqual(['team kms']);
    expect(lacking.engine.keyProblems()).toEqual([expect.stringContaining("lacks the key 'team'")]);
    await expect(gateway(before)).rejects.toThrow(KeyringError);
  });

  it('keeps it from rotating others', async () => {
    await put(fixture.engine, 'k', Buffer.from('content'));
    const rotating = await gateway(switched);
    const full = await gateway(ring('b', { a: [first], b: [second], team: [third] }));
    await put(full.engine, 'kms', Buffer.from('x'), { encryption: { type: 'aws:kms', keyId: 'team' } });
    expect(await rotating.engine.rotateKeys()).toBe(false);
    expect(await keysOfContent()).toEqual(['a', 'team']);
    expect(await full.engine.rotateKeys()).toBe(true);
  });
});

describe('a gateway without keys', () => {
  let keyless: Fixture;
  beforeEach(async () => {
    keyless = await openFixture();
    await keyless.engine.createBucket({ bucket, owner, region: 'eu-test-1' });
    await put(keyless.engine, 'plain', Buffer.from('before there were keys'));
    await put(await keyless.another({ encryption: encryptionOf(before) }), 'k', Buffer.from('content'));
  });
  afterEach(async () => {
    await keyless.close();
  });

  it('does not start where stored content needs keys', async () => {
    await expect(keyless.another()).rejects.toThrow("no keys are configured, and stored content needs 'a'");
  });

  it('of a cluster, which starts before its database answers, is ended and writes nothing', async () => {
    const refused = Promise.withResolvers<Error>();
    const encryption = { atRest: true, onRefused: refused.resolve };
    const engine = await keyless.another({ type: 'distributed', encryption });
    await expect(put(engine, 'k2', Buffer.from('must not be stored'))).rejects.toThrow(KeyringError);
    expect(await refused.promise).toBeInstanceOf(KeyringError);
    await expect(get(keyless.engine, 'k2')).rejects.toMatchObject({ code: 'NoSuchKey' });
  });
});

describe('a key that a client names for SSE-KMS', () => {
  const named = (keyId: string) => ({ encryption: { type: 'aws:kms', keyId } as const });
  const content = Buffer.from('content');
  const refusal = { code: 'KMS.NotFoundException' };

  it('may be none that is or was for content at rest', async () => {
    await put(fixture.engine, 'k', content);
    const { engine } = await gateway(ring('b', { a: [first], b: [second], team: [third] }));
    await put(engine, 'team', content, named('team'));
    for (const id of ['a', 'b'])
      await expect(put(engine, id, content, named(id))).rejects.toMatchObject(refusal);
    expect(await engine.rotateKeys()).toBe(true);
    await expect(put(engine, 'a', content, named('a'))).rejects.toMatchObject(refusal);
  });

  it('is one of those that the key file marks, where it marks any', async () => {
    const text =
      `active = "a"\n[[keys]]\nid = "a"\nkey = "${first}"\n[[keys]]\nid = "team"\nkey = "${third}"\nkms = true\n` +
      `[[keys]]\nid = "next"\nkey = "${fourth}"\n`;
    const { engine } = await gateway(async () => Keyring.parse(text, 'test'));
    await put(engine, 'team', content, named('team'));
    for (const id of ['a', 'next'])
      await expect(put(engine, id, content, named(id))).rejects.toMatchObject(refusal);
  });

  it('may go on being one for content at rest that was named before the key file marked any', async () => {
    const { key, value } = rowOfNamedKey('a', first);
    await fixture.state.inner.set('state', key, value);
    const { engine } = await gateway(switched);
    await put(engine, 'a', content, named('a'));
    await expect(put(engine, 'b', content, named('b'))).rejects.toMatchObject(refusal);
  });
});
