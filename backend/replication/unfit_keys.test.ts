import { expect, test, vi } from 'vitest';
import { openRoute } from './testing/pair.ts';

test.each([
  ['by its name', { server: 'MinIO' }],
  ['behind a proxy', { server: 'nginx', 'x-amz-request-id': 'A'.repeat(16), 'x-amz-id-2': 'a'.repeat(64) }],
])('a comparison finds what earlier releases sent to a MinIO, known %s', async (_, headers) => {
  const [near, far] = await openRoute('other');
  for (const key of ['a', 'a/b', '/x']) await near.put(key, 'v');
  await near.send();
  near.network = async (_call, apply) => {
    const response = await apply();
    for (const [name, value] of Object.entries(headers)) response.headers.set(name, value);
    return response;
  };
  expect(await near.compare({ mend: true })).toEqual(['/x: unfit', 'a/b: unfit']);
  await near.send();
  expect(await near.compare()).toEqual(['/x: failed', 'a/b: failed']);
  expect(await far.contents()).toHaveLength(3);
});

test('an unknown store that drops a leading slash loses no copy, and gets no pile of strays', async () => {
  const [near, far] = await openRoute('other');
  const remote = await near.remotes.bucket({ remote: 'far', bucket: 'photos' });
  const [put, head] = [remote.put.bind(remote), remote.head.bind(remote)];
  remote.put = (call) => put({ ...call, key: call.key.replace('/', '') });
  remote.head = (call) => head({ ...call, key: call.key.replace('/', '') });
  vi.spyOn(near.remotes, 'bucket').mockResolvedValue(remote);
  for (const key of ['x', '/x', '/y', 'z']) await near.put(key, key).then(() => near.send());
  expect(await far.contents()).toEqual(['x=x', 'y=/y', 'z=z']);
  expect(await near.compare()).toEqual(['/x: failed', '/y: failed', 'y: extra']);
});
