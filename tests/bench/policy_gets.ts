/**
 * `node tests/bench/policy_gets.ts [--other CHECKOUT]`: compares the rate of small GETs by a user with three identity
 * policies with that by a user with only grants, also on the server of another checkout. The users take turns, so that
 * they share the noise of the machine. Target: at most 5% less. BENCH_MS is the length of a turn.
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

const { other } = parseArgs({ options: { other: { type: 'string' } } }).values;
const durationMs = Number(process.env['BENCH_MS'] ?? 2000);
const rounds = Number(process.env['BENCH_ROUNDS'] ?? 12);
const warmUpRounds = Math.ceil(rounds / 4);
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

async function run(target: Target, load: Load): Promise<number> {
  const { requests, failed, seconds } = await drive(target, load);
  if (failed > 0) throw new Error(`${failed} of ${requests} ${load.method} requests failed`);
  return requests / seconds;
}

/** Starts a server with the objects. Returns a function that adds a user to it. */
async function startServer(command: string) {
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

  return async (
    name: string,
    rights: { grants: readonly object[]; documents: readonly string[] },
  ): Promise<Target> => {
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
    return { ...target, keys: { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key } };
  };
}

const addUser = await startServer(binary);
const users = new Map([
  ['three policies', await addUser('documents', { grants: [], documents })],
  ['only grants', await addUser('grants', { grants, documents: [] })],
]);
if (other !== undefined) {
  const addOtherUser = await startServer(resolve(other, 'bin', 's3d'));
  users.set(`only grants, ${other}`, await addOtherUser('grants', { grants, documents: [] }));
}

const turns = [...users].map(([name, target]) => ({ name, target, rates: [] as number[] }));
for (let round = -warmUpRounds; round < rounds; round += 1) {
  for (const { target, rates } of round % 2 === 0 ? turns : turns.toReversed()) {
    const rate = await run(target, { method: 'GET', path, inFlight: 32, durationMs, maxRequests: Infinity });
    if (round >= 0) rates.push(rate);
  }
}

const median = (numbers: readonly number[]): number =>
  numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? NaN;
const withPolicies = turns[0]?.rates ?? [];
for (const { name, rates } of turns) {
  const share = median(rates.map((rate, round) => (withPolicies[round] ?? NaN) / rate));
  const range = `${Math.min(...rates).toFixed(0)} to ${Math.max(...rates).toFixed(0)}`;
  const comparison =
    rates === withPolicies ? '' : `; three policies reach ${(share * 100).toFixed(1)}% of it`;
  process.stdout.write(`GET 4 KiB x 32, ${name}: ${median(rates).toFixed(0)}/s (${range})${comparison}\n`);
  if (share < targetShare) process.exitCode = 1;
}
