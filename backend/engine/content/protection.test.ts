import { expect, onTestFinished, test } from 'vitest';
import { Keyring } from '../../content/encryption/keyring.ts';
import { authorize, bucket, get, metadata, once, owner, put } from '../testing/encrypted_objects.ts';
import { openFixture } from '../testing/fixture.ts';

test('an account that loses a key can still read, but add neither objects nor parts', async () => {
  let account = owner.id;
  const readKeyring = async () =>
    Keyring.parse(
      `active = "a"\nkms_default = "team"\n[[keys]]\nid = "a"\nkey = "${'11'.repeat(32)}"\n` +
        `[[keys]]\nid = "team"\nkey = "${'22'.repeat(32)}"\naccounts = ["${account}"]\n`,
      'test',
    );
  const { engine, close } = await openFixture({ encryption: { readKeyring, atRest: true } });
  onTestFinished(close);
  await engine.createBucket({ bucket, owner, region: 'eu-test-1' });
  const [content, encryption] = [Buffer.from('x'), { type: 'aws:kms' } as const];
  const at = { bucket, key: 'parts', authorize };
  await put(engine, 'a', content, { encryption });
  const { uploadId } = await engine.createMultipartUpload({ ...at, owner, metadata, encryption });
  account = 'another';
  await engine.reloadKeys();
  const part = { ...at, uploadId, partNumber: 1 };
  for (const write of [
    () => put(engine, 'b', content, { encryption }),
    () => engine.uploadPart({ ...part, body: { stream: once(content) } }),
    () => engine.uploadPartCopy({ ...part, source: { bucket, key: 'a', authorize } }),
  ])
    await expect(write()).rejects.toMatchObject({ code: 'AccessDenied' });
  expect(await get(engine, 'a')).toEqual(content);
});
