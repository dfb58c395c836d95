/**
 * `node tests/bench/policy_gets.ts [--other CHECKOUT]`: compares the rate of small GETs by a user with three identity
 * policies with that by a user with only grants, also on the server of another checkout. Each has a server of its own. All
 * run at once, so that they share the noise of the machine, and a rate is per second of the server's CPU time. Target: at
 * most 5% less.
 */
import { readFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { execFile } from 'node:child_process';
import { IAMClient, PutUserPolicyCommand } from '@aws-sdk/client-iam';
import { prefixPolicy } from '../../auth/policy/prefix_policy.ts';
import { binary, ServerProcess } from '../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../harness/test_config.ts';
import { drive, type Load, type Target } from './load.ts';
import { cpuSeconds } from './process_cpu.ts';

const { other } = parseArgs({ options: { other: { type: 'string' } } }).values;
const rounds = 30;
const requestsPerRound = 1000;
const objects = 100;
const targetShare = 0.95;
const path = (i: number): string => `/bench/team/${i % objects}`;

const grants = [{ bucket: 'bench', actions: ['s3:GetObject', 's3:ListBucket'] }];
const Condition = { NotIpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
const documents = [
  prefixPolicy({ bucket: 'other', access: 'write' }),
  JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Deny', Action: 's3:*', Resource: '*', Condition },
  }),
  prefixPolicy({ bucket: 'bench', prefix: 'team/', access: 'read' }),
];

await using cleanup = new AsyncDisposableStack();

async function run(target: Target, load: Load): Promise<void> {
  const { requests, failed } = await drive(target, load);
  if (failed > 0) throw new Error(`${failed} of ${requests} ${load.method} requests failed`);
}

/** Starts a server with the objects, and with a user that has these rights. */
async function startServer(
  command: string,
  rights: { grants: readonly object[]; documents: readonly string[] },
): Promise<{ target: Target; pid: number }> {
  const config = await writeTestConfig({ nodes: 5, databases: 1 });
  cleanup.defer(() => config.remove());
  const args = ['-backend', 'distributed', '-config', config.file];
  const server = await ServerProcess.start({
    name: command,
    command,
    args,
    logFile: join(config.directory, 'server.log'),
  });
  cleanup.defer(async () => {
    await server.kill('SIGTERM');
  });
  const target = { urls: [server.url], ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) };
  const filling = { method: 'PUT', inFlight: 4, durationMs: Infinity } as const;
  await run(target, { ...filling, path: () => '/bench', maxRequests: 1 });
  await run(target, { ...filling, path, bodyBytes: 4096, maxRequests: objects });

  const name = 'reader';
  const words = [
    'admin',
    'user',
    'add',
    name,
    '-account',
    '111111111111',
    '-policy',
    JSON.stringify(rights.grants),
  ];
  const { stdout } = await promisify(execFile)(command, [...words, '-config', config.file, '-json']);
  const key = JSON.parse(stdout) as { access_key_id: string; secret_access_key: string };
  const iam = new IAMClient({
    ...{ endpoint: server.url, region: testRegion, credentials: { ...testKeys }, maxAttempts: 1 },
    requestHandler: { httpsAgent: new Agent({ ca: target.ca }) },
  });
  for (const [at, document] of rights.documents.entries()) {
    await iam.send(
      new PutUserPolicyCommand({ UserName: name, PolicyName: `p${at}`, PolicyDocument: document }),
    );
  }
  iam.destroy();
  const keys = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  return { target: { ...target, keys }, pid: server.pid };
}

const plain = { grants, documents: [] };
const servers = new Map([
  ['three policies', await startServer(binary, { grants: [], documents })],
  ['only grants', await startServer(binary, plain)],
]);
if (other !== undefined)
  servers.set(`only grants, ${other}`, await startServer(resolve(other, 'bin', 's3d'), plain));

/** Returns each server's CPU time after some more rounds. */
async function cpuAfter(count: number): Promise<number[]> {
  const load = {
    method: 'GET',
    path,
    inFlight: 32,
    durationMs: Infinity,
    maxRequests: requestsPerRound,
  } as const;
  for (let round = 0; round < count; round += 1)
    await Promise.all(servers.values().map(({ target }) => run(target, load)));
  return Promise.all(servers.values().map(({ pid }) => cpuSeconds([pid])));
}

const before = await cpuAfter(rounds / 2);
const rates = (await cpuAfter(rounds)).map(
  (after, at) => (rounds * requestsPerRound) / (after - (before[at] ?? NaN)),
);
for (const [at, name] of [...servers.keys()].entries()) {
  const rate = rates[at] ?? NaN;
  const share = (rates[0] ?? NaN) / rate;
  const comparison = at === 0 ? '' : `; three policies reach ${(share * 100).toFixed(1)}% of it`;
  process.stdout.write(`GET 4 KiB x 32, ${name}: ${rate.toFixed(0)} a second of CPU time${comparison}\n`);
  if (share < targetShare) process.exitCode = 1;
}
