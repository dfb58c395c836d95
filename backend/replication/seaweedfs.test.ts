import { text } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { putText, setVersioning, standInBucket } from '../../s3/testing/stand_in_bucket.ts';
import { Site } from './testing/site.ts';

const tags = new Map([['t', '1']]);
const retention = { mode: 'GOVERNANCE', untilMs: Date.UTC(2101, 0, 1) } as const;

test.each([
  ['tags', 'a/b', 'FAILED', { tags }],
  ['tags', 'b', 'COMPLETED', { tags }],
  ['legal hold', 'b', 'FAILED', { lock: { legalHold: true } }],
  ['retention', 'a/b', 'FAILED', { lock: { retention } }],
  ['nothing', 'a/b', 'COMPLETED', {}],
])('sending %s to the null version of %s in SeaweedFS ends as %s', async (_, key, status, change) => {
  const old = await standInBucket('seaweedfs');
  for (const name of ['a/b', 'b']) await putText(old, name, name);
  await setVersioning(old, 'Enabled');
  await using site = await Site.open();
  vi.spyOn(site.remotes, 'bucket').mockResolvedValue(old);
  await site.put(key, key, {
    ...change,
    foreign: { kind: 'import', versionId: 'null', mtimeMs: 5000, ...change },
  });
  await site.setRules({ existingObjects: true });
  await site.send();
  await site.send();
  expect(await text((await old.get({ key: 'b' })).body)).toBe('b');
  expect(await site.statusOf(key)).toBe(status);
});
