import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { authorize, bucket, get, owner, put, ring } from '../../engine/testing/encrypted_objects.ts';
import { type Fixture, openFixture } from '../../engine/testing/fixture.ts';
import { builtInKey } from './built_in_key.ts';

const content = Buffer.from('content');
const keyless = { clusterSecret: Buffer.alloc(32, 1), atRest: true };
const withFile = { ...keyless, readKeyring: ring('a', { a: ['1a'.repeat(32)] }), rotates: false };
let fixture: Fixture;

beforeEach(async () => {
  fixture = await openFixture({ encryption: keyless });
  await fixture.engine.createBucket({ bucket, owner, region: 'eu-test-1' });
});
afterEach(() => fixture.close());

describe('the built-in key', () => {
  it('never changes for a secret', () => {
    expect(Buffer.from(builtInKey(keyless.clusterSecret).material).toString('hex')).toBe(
      '2f00f3f6455986e2752268da797b72ac59a1dff0e4508ba00da7a953dc6ba301',
    );
  });

  it('is needed only once a client has asked for encryption', async () => {
    const other = { encryption: { ...keyless, clusterSecret: Buffer.alloc(32, 2) } };
    expect(await put(fixture.engine, 'plain', content)).not.toHaveProperty('encryption');
    expect(await get(await fixture.another(other), 'plain')).toEqual(content);
    await put(fixture.engine, 'k', content, { encryption: { type: 'AES256' } });
    expect(await get(await fixture.another(), 'k')).toEqual(content);
    await expect(fixture.another(other)).rejects.toThrow('cluster secret');
  });

  it.each(['AES256', 'aws:kms'] as const)('is rotated out of %s content by a key file', async (type) => {
    await put(fixture.engine, 'k', content, { encryption: { type } });
    const engine = await fixture.another({ encryption: withFile });
    expect(await get(engine, 'k')).toEqual(content);
    expect(await engine.rotateKeys()).toBe(true);
    const withoutSecret = await fixture.another({
      encryption: { readKeyring: withFile.readKeyring, atRest: true },
    });
    expect(await get(withoutSecret, 'k')).toEqual(content);
    await expect(fixture.another()).rejects.toThrow("no keys are configured, and stored content needs 'a'");
  });

  it('does not replace a configured key when a gateway starts without its key file', async () => {
    const engine = await fixture.another({ encryption: withFile });
    const forgetful = await fixture.another();
    await put(forgetful, 'k', content, { encryption: { type: 'AES256' } });
    await forgetful.rotateKeys();
    await engine.rotateKeys();
    await put(engine, 'later', content);
    expect([await get(engine, 'k'), await get(engine, 'later')]).toEqual([content, content]);
  });

  it('cannot be named by clients', async () => {
    const encryption = { type: 'aws:kms', keyId: builtInKey(keyless.clusterSecret).id } as const;
    await expect(put(fixture.engine, 'k', content, { encryption })).rejects.toThrow('does not exist');
    await expect(fixture.engine.headObject({ bucket, key: 'k', authorize })).rejects.toThrow(
      'does not exist',
    );
  });
});
