import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { usageLine } from '../../../cmd/cli/syntax.ts';
import { completions } from '../../../cmd/commands/program/completion.ts';
import { runCommand } from '../../../cmd/commands/run.ts';
import { commands } from '../../../cmd/commands/table.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';

const requests: string[] = [];
let answer: (path: string) => readonly [number, object] = () => [200, { status: 'ok' }];
const server = createServer((request, response) => {
  const [, scope = ''] = /Credential=([^/]+\/\d+\/[^/]+)/.exec(request.headers.authorization ?? '') ?? [];
  requests.push(`${request.method ?? ''} ${request.url ?? ''} ${scope.replace(/\/\d+\//, ' ')}`);
  const [status, body] = answer(request.url ?? '');
  response.writeHead(status).end(JSON.stringify(body));
});
const checkout = process.cwd();
let home = '';
let port = 0;
let aws: Record<string, string> = {};

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  ({ port } = server.address() as AddressInfo);
  home = await mkdtemp(join(tmpdir(), 's3d-cli-'));
  // The checkout has a cluster.toml, which would go before the variables.
  process.chdir(home);
  const url = `http://127.0.0.1:${port - 1000}`;
  aws = { HOME: home, AWS_ACCESS_KEY_ID: 'AWS', AWS_SECRET_ACCESS_KEY: 's', AWS_ENDPOINT_URL: url };
});
afterAll(async () => {
  process.chdir(checkout);
  server.close();
  await rm(home, { recursive: true });
});

const s3d = (line: string, env = aws) => runInProcess(line.split(' '), env);

test.each(commands.map((command) => [command.name, command] as const))(
  '%s has help and code, and a mistake prints its usage line alone',
  async (name, command) => {
    const help = await s3d(`${name} -help`);
    expect(help).toMatchObject({ code: 0, stderr: '' });
    expect(help.stdout.split('\n')[0]).toBe(`usage: ${usageLine(command)}`);
    expect(await s3d(`${name} -nonsense`)).toMatchObject({
      code: 78,
      output: `s3d: ${name}: unknown flag -nonsense\ns3d: usage: ${usageLine(command)}\n`,
    });
    expect(JSON.parse((await s3d(`${name} -nonsense --json`)).stdout)).toMatchObject({ error: 'usage' });
    expect(await command.load()).toBeTypeOf('function');
  },
);

test.each([
  ['admin node drain', 'N is missing'],
  ['admin node drain 1 2', "unexpected argument '2'"],
  ['admin node drain x', "the id of a node must be a number, got 'x'"],
  ['admin node add 1', '-address HOST:PORT is missing'],
  ['admin node add 1 -address -weight 1', '-address needs a value'],
  ['admin node remove 1 -wait=no', '-wait takes no value'],
  ['admin node status -constructor', 'unknown flag -constructor'],
  ['admin node dran 1', "unknown command 'dran'\ns3d: usage: s3d admin node status|add|drain"],
  ['init -backend tape', "'tape' is not one of filesystem, distributed"],
  ['admin node status -config a -profile b', 'either -config or -profile'],
])('%s is refused before any request', async (line, message) => {
  requests.length = 0;
  const { code, stderr } = await s3d(`${line} -detailed-exit-code`);
  expect(stderr).toContain(message);
  expect({ code, requests }).toEqual({ code: 64, requests: [] });
});

test('flags may come before the verb, and those that earlier versions ignored cause a warning', async () => {
  expect(await s3d('admin -weight 2 node drain 1 -wait')).toMatchObject({
    code: 0,
    stdout: 'node 1 is being drained\n',
    stderr: 's3d: -weight has no effect on admin node drain\ns3d: -wait has no effect on admin node drain\n',
  });
});

describe('without a config', () => {
  const signer = async (flags: string, env: Record<string, string>): Promise<string | undefined> => {
    const { code, output } = await s3d(`admin audit resume${flags}`, env);
    return code === 0 ? requests.at(-1)?.replace('POST /audit/resume ', '') : output;
  };

  test('variables name the store, and those of s3d go first', async () => {
    expect(await signer('', { ...aws, AWS_REGION: 'eu-1' })).toBe('AWS eu-1');
    const own = {
      S3D_ACCESS_KEY_ID: 'OWN',
      S3D_SECRET_ACCESS_KEY: 's',
      S3D_ADMIN_URL: `http://127.0.0.1:${port}`,
    };
    expect(await signer('', { ...aws, ...own, AWS_ENDPOINT_URL: 'nonsense', CONFIG: 'other' })).toBe(
      'OWN us-east-1',
    );
    expect(await signer('', { ...aws, S3D_ACCESS_KEY_ID: 'OWN' })).toContain('S3D_SECRET_ACCESS_KEY is not');
    expect(await signer('', { ...aws, AWS_ENDPOINT_URL: '' })).toContain('there is no address');
    expect(await signer('', { HOME: home })).toContain('give -config FILE or -profile NAME');
  });

  test('a profile names the store, also in files that Windows saved', async () => {
    await mkdir(join(home, '.aws'));
    const config = `[default]\nregion = no\n[profile prod] # ours\nregion=eu-2\ns3 =\n  region = no\n; region = no\nendpoint_url = ${aws['AWS_ENDPOINT_URL'] ?? ''}\n`;
    await writeFile(join(home, '.aws/config'), config.replaceAll('\n', '\r\n'));
    await writeFile(
      join(home, '.aws/credentials'),
      '\ufeff[prod]\naws_access_key_id = PROD\naws_secret_access_key = a=b\n',
    );
    expect(await signer(' -profile prod', { ...aws, AWS_REGION: 'no' })).toBe('PROD eu-2');
    expect(await signer('', { HOME: home, AWS_PROFILE: 'prod' })).toBe('PROD eu-2');
    expect(await signer(' -profile test', aws)).toContain("there is no profile 'test'");
  });
});

test.each([
  [401, 'denied', 77],
  [404, 'not_found', 66],
  [409, 'refused', 65],
  [500, 'failure', 1],
  [503, 'unavailable', 75],
])('an answer of %i ends as %s on request, and otherwise with 78', async (status, error, code) => {
  answer = () => [status, { message: 'no' }];
  expect((await s3d('admin node drain 1')).code).toBe(78);
  const ended = await s3d('admin node drain 1 -json');
  expect(ended).toMatchObject({ code, stderr: '' });
  expect(JSON.parse(ended.stdout)).toMatchObject({ error });
});

test('long work shows a bar on a terminal, outlasts an outage, and goes on after Ctrl-C', async () => {
  const rebalance = { objects_left: 3, objects_moved: 1, eta_s: 9 };
  const polls: (readonly [number, object])[] = [[503, { message: 'not now' }]];
  const status = { nodes: [{ id: 1, membership: 'removing' }], repair: { rebalance } };
  answer = (path) => (path === '/nodes' ? (polls.shift() ?? [200, status]) : [202, {}]);
  const listen = vi.spyOn(process, 'once');
  let screen = '';
  const terminal = { isTTY: true, write: (text: string) => (screen += text) };
  const running = runCommand('admin node remove 1 -wait'.split(' '), {
    env: aws,
    stdout: terminal,
    stderr: terminal,
  });
  await expect.poll(() => screen).toContain('[######..................]  25%  3 objects left, 9 s');
  listen.mock.calls.findLast(([name]) => name === 'SIGINT')?.[1]();
  expect(await running).toBe(130);
  expect(screen).toMatch(/the work goes on; '.*admin node remove 1 -wait' shows it again/);
});

test.each([
  ['ad', ['admin']],
  ['admin no', ['node']],
  ['admin -config x node re', ['remove', 'replace']],
  ['admin node remove 1 --w', ['--wait']],
  ['init -backend ', ['filesystem', 'distributed']],
  ['admin node status -config ', []],
  ['-config x -node-', ['-node-host']],
  ['help admin db ba', ['backup']],
])('completes %j', (line, expected) => {
  expect(completions(commands, line.split(' '))).toEqual(expected);
});

test('bash completes through the printed script', async () => {
  const { stdout } = await s3d('completion bash');
  const typed = `COMP_WORDS=("$0" admin node re); COMP_CWORD=3; _s3d; echo "\${COMPREPLY[@]}"`;
  const printed = execFileSync('bash', ['-c', `${stdout}\n${typed}`, join(checkout, 'bin/s3d')]);
  expect(String(printed)).toBe('remove replace\n');
});
