import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runInProcess } from './testing/run_in_process.ts';

test('names that somebody else chose send no commands to the terminal', async () => {
  const users = [{ name: 'ann', account_id: '\u001b[2J\u202e1', admin: false, policy: [], keys: [] }];
  const server = createServer((_, response) => void response.end(JSON.stringify({ users })));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const directory = await mkdtemp(join(tmpdir(), 's3d-admin-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const file = join(directory, 'c.toml');
  const key = 'access_key_id = "key"\nsecret_access_key = "secret-secret"\naccount_id = "1"\nname = "main"';
  await writeFile(file, `version = "1.0"\n[[auth]]\n${key}\nadmin = true\n`);
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const args = ['admin', 'user', 'list', '-config', file, '-url', url];
  expect((await runInProcess(args)).output).toBe('ann  account \\u001b[2J\\u202e1  []\n');
  const { output } = await runInProcess([...args, '--json']);
  expect(output).toContain('\\u001b[2J\\u202e1');
  expect(JSON.parse(output)).toEqual({ users });
});
