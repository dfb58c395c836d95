import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { anyone, bodyOf, newBucket } from '../../../tests/contract/requests.ts';
import { ContentMissingError } from '../../data_store.ts';
import { openFixture } from '../testing/fixture.ts';

test('staged content can be read until it is disposed of', async () => {
  const { engine, close } = await openFixture();
  onTestFinished(close);
  const bytes = randomBytes(300_000);
  const staged = await engine.stageContent({
    bucket: await newBucket(engine),
    authorize: anyone,
    body: bodyOf(bytes),
  });
  expect((await buffer(staged.read())).equals(bytes)).toBe(true);
  await staged[Symbol.asyncDispose]();
  await expect(buffer(staged.read())).rejects.toThrow(ContentMissingError);
});
