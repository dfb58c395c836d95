import { expect, test } from 'vitest';
import { restorations, type Goal } from './restore/restore.ts';
import { newestLast, replacedByMarkers } from './delete/targets.ts';
import { tokenAfter, type Version } from '../api/versions.ts';
import { newestAt, sorted } from './list/views.ts';

/** Parses versions such as `a:3 a:x2 a:null1`: the key, `x` for a delete marker, and the time in seconds. */
function history(text: string): Version[] {
  return text.split(' ').map((word, at, all) => {
    const [key = '', id = ''] = word.split(':');
    return {
      key,
      versionId: id.includes('null') ? 'null' : id,
      isLatest: all[at - 1]?.split(':')[0] !== key,
      isMarker: id.startsWith('x'),
      modified: second(Number(id.at(-1))),
      sizeBytes: 1,
      etag: '',
    };
  });
}

function second(count: number): string {
  return new Date(count * 1000).toISOString();
}

async function names(
  found: AsyncIterable<{ key: string; versionId?: string }> | Iterable<Version>,
): Promise<string> {
  const all = [];
  for await (const { key, versionId } of found) all.push(`${key}:${versionId}`);
  return all.join(' ');
}

test.each<[string, Goal, string[]]>([
  ['a:x4 a:x3 a:2 a:1 b:2 b:1 c:x1', {}, ['a:2 by removing x3,x4']],
  ['a:3 a:1 b:x3 b:1 c:3 d:3 d:x2 d:1 e:1', { at: second(2) }, ['a:1 by copy', 'b:1 by removing x3']],
  ['a:x3 a:2 a:1', { versionId: '1' }, ['a:1 by copy']],
  ['a:3 a:2 a:null1', { versionId: '2' }, ['a:2 by copy, which may replace null']],
  ['a:null2 a:1', { versionId: '1' }, ['a:1 by copy, which may replace null']],
  ['a:2 a:null1', { versionId: 'null' }, ['a:null by copy']],
])('restores %s to %j', async (text, goal, expected) => {
  const steps = [];
  for await (const { wanted, markers, hasNullVersion } of restorations(history(text), goal)) {
    const way =
      markers === undefined ? 'copy' : `removing ${markers.map(({ versionId }) => versionId).join()}`;
    steps.push(
      `${wanted.key}:${wanted.versionId} by ${way}${hasNullVersion ? ', which may replace null' : ''}`,
    );
  }
  expect(steps).toEqual(expected);
});

test('deletes the newest version of each key last', async () => {
  expect(await names(newestLast(history('a:x3 a:2 a:1 b:1 c:2 c:1')))).toBe('a:2 a:1 a:x3 b:1 c:1 c:2');
});

test('counts the null versions that a deletion replaces while versioning is suspended', async () => {
  const versions = history('a:2 a:null1 b:null1 c:x2 c:null1 d:1 e:xnull2 e:1');
  expect(await names(replacedByMarkers(versions))).toBe('a:null b:null');
});

test('a page that ends inside a key continues there only if its version is not found yet', async () => {
  const page = { versions: history('a:2 a:1 b:5 b:4'), folders: [], next: tokenAfter('b', '4') };
  expect(await names(newestAt(page, 4000).versions)).toBe('a:2 b:4');
  expect(newestAt(page, 4000).next).toBe(tokenAfter('b'));
  expect(await names(newestAt(page, 1000).versions)).toBe('a:1');
  expect(newestAt(page, 1000).next).toBe(page.next);
});

test.each([
  ['-name', 'z/ d/ b a'],
  ['size', 'd/ z/ b a'],
  ['-modified', 'd/ z/ b a'],
  ['modified', 'd/ z/ a b'],
])('sorts by %s with folders first', (sort, expected) => {
  const entries = [
    { key: 'd/' },
    { key: 'a', object: { sizeBytes: 10, modified: second(1) } },
    { key: 'z/' },
    { key: 'b', object: { sizeBytes: 9, modified: second(2) } },
  ];
  expect(sorted(entries, sort).map(({ key }) => key)).toEqual(expected.split(' '));
});
