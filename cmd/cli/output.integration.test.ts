/** Keys, names and descriptions come from users. Commands print them as text, whatever they look like. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { columns } from './columns.ts';
import { runInProcess } from '../commands/testing/run_in_process.ts';

const text = "a\nforged \u001b[2J 's3d admin info'";
const shown = "a\\u000aforged \\u001b[2J 's3d admin info'";
const figures = { objects: 1, bytes: 1, old_versions: 0, old_bytes: 0, delete_markers: 0 };
const bucket = { name: 'b', created: '', owner: text, owner_name: text };
const upload = { key: text, upload_id: 'u', idle_s: 1, parts: 1, bytes: 1 };
const answers: Readonly<Record<string, object>> = {
  '/usage': { buckets: [], served_directories: [] },
  '/buckets': { buckets: [bucket], next_marker: null },
  '/buckets/b': { ...bucket, usage: null, max_bytes: null, max_objects: null, settings: [] },
  '/buckets/b/usage': { folders: [{ prefix: text, ...figures }], next_marker: null },
  '/buckets/b/uploads': { uploads: [upload], next_marker: null },
  '/buckets/b/uploads/clean': { uploads: [upload], next_marker: null },
  '/buckets/b/inspect': { bucket: 'b', key: text, size: 1, parts: [], next_part: null },
  '/keys': { keys: [{ access_key_id: 'k', user: 'u', created: '', description: text }] },
  '/config': { settings: { 'logging.rules': { value: [{ prefix: text }], source: 'runtime' } } },
  '/diagnostics/logs': { entries: [{ time: '', level: 'info', msg: 'request', key: text }] },
  '/v1/lock': { locks: [{ name: text, holder: null, waiters: [] }], next: null },
};
const server = createServer((request, response) => {
  const [path = ''] = (request.url ?? '').split('?');
  const name = decodeURIComponent(path.split('/')[2] ?? '');
  const refusal = { message: `there is no bucket '${name}'; 's3d admin bucket list' shows them` };
  response.writeHead(path in answers ? 200 : 404).end(JSON.stringify(answers[path] ?? refusal));
});

beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());

function s3d(...words: readonly string[]): ReturnType<typeof runInProcess> {
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { HOME: '/nonexistent', S3D_ACCESS_KEY_ID: 'k', S3D_SECRET_ACCESS_KEY: 's' };
  return runInProcess([...words, '-url', url], env);
}

test.each([
  'admin bucket list',
  'admin bucket info b',
  'admin bucket du b',
  'admin uploads list b',
  'admin uploads clean b -older-than 1h',
  'admin object inspect b k',
  'admin lock list',
  'admin key list',
])('%s prints the text of users in its line, and does not take it for advice', async (line) => {
  expect(await s3d(...line.split(' '))).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(shown) as string,
  });
});

test.each(['admin config get', 'admin logs'])('%s quotes it', async (line) => {
  expect((await s3d(...line.split(' '))).stdout).toContain(JSON.stringify(text));
});

test('our own advice beside it is completed', async () => {
  expect((await s3d('admin', 'bucket', 'info', 'b')).stdout).toContain("'bin/s3d admin bucket du b'");
});

test.each([
  [text, shown],
  ['s3d admin info', 's3d admin info'],
])('an error quotes the argument %j in one line, and completes only the advice', async (name, quoted) => {
  expect((await s3d('admin', 'bucket', 'info', name)).stderr).toBe(
    `s3d: there is no bucket '${quoted}'; 'bin/s3d admin bucket list' shows them (404)\n`,
  );
});

test('columns stay aligned after a cell with escapes', () => {
  expect(
    columns([
      ['a\nb', 'x'],
      ['c', 'y'],
    ]),
  ).toEqual(['a\\u000ab  x', 'c         y']);
});

test('a flag that was pasted with a typographic dash is named as such', async () => {
  expect((await s3d('admin', 'info', '–json')).stderr).toContain(
    'a typographic dash (U+2013); type - instead',
  );
});

test('a bucket named . leads to no other route', async () => {
  expect((await s3d('admin', 'bucket', 'quota', '.', '-clear')).stderr).toBe("s3d: there is no bucket '.'\n");
});
