/**
 * `make bench-vault`: compares the rate of small encrypted requests with the master key in a real Vault, and in a key file.
 * Each has a server of its own. They take turns in short rounds, so that they share the noise of the machine. Target: reads
 * whose data keys are cached reach 0.9 times the rate with a key file.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { keyFile, VaultServer } from '../harness/vault_server.ts';
import { drive, type Load, type Target } from './load.ts';

const objects = 1000;
const targetShare = 0.9;
const path = (i: number): string => `/bench/${i % objects}`;

await using cleanup = new AsyncDisposableStack();

/** Returns the time that the requests took, in seconds. */
async function run(target: Target, load: Omit<Load, 'durationMs' | 'inFlight'>): Promise<number> {
  const beganMs = performance.now();
  const { requests, failed } = await drive(target, { ...load, inFlight: 32, durationMs: Infinity });
  if (failed > 0) throw new Error(`${failed} of ${requests} ${load.method} requests failed`);
  return (performance.now() - beganMs) / 1000;
}

async function startServer(keys: string): Promise<Target> {
  const config = await writeTestConfig({
    nodes: 0,
    databases: 0,
    extra: '[encryption]\nkey_file = "../keys"',
  });
  cleanup.defer(() => config.remove());
  await writeFile(join(config.directory, 'keys'), keys, { mode: 0o600 });
  const args = ['-backend', 'filesystem', '-config', config.file];
  const server = await ServerProcess.start({ name: 's3d', args, logFile: join(config.directory, 'log') });
  cleanup.defer(async () => {
    await server.kill('SIGTERM');
  });
  const target = { urls: [server.url], ca: await readFile(join(config.basePath, 'certs', 'ca.pem')) };
  await run(target, { method: 'PUT', path: () => '/bench', maxRequests: 1 });
  return target;
}

const vault = await VaultServer.create();
cleanup.defer(() => vault.remove());
await vault.createKey('main');
// No data key expires during the run. The last figure is that of reads without a cached key.
const withVault = await startServer(
  keyFile('main', { main: ['vault:main'] }) + vault.table({ cache_ttl: '1h' }),
);
const withFile = await startServer(keyFile('main', { main: ['11'.repeat(32)] }));

/** Returns the rate with Vault as a share of that with a key file. */
async function compare(
  method: 'GET' | 'PUT',
  { rounds, name }: { rounds: number; name?: string },
): Promise<number> {
  const load = { method, path, maxRequests: objects, ...(method === 'PUT' && { bodyBytes: 4096 }) };
  const seconds = new Map([withVault, withFile].map((target) => [target, 0]));
  for (let round = 0; round < rounds; round++) {
    for (const target of round % 2 === 0 ? [withVault, withFile] : [withFile, withVault])
      seconds.set(target, (seconds.get(target) ?? 0) + (await run(target, load)));
  }
  const [ofVault = NaN, ofFile = NaN] = [...seconds.values()].map((sum) => (rounds * objects) / sum);
  const figures = `${ofVault.toFixed(0)} a second with Vault, ${ofFile.toFixed(0)} with a key file`;
  if (name !== undefined)
    process.stdout.write(`${method} 4 KiB x 32, ${name}: ${figures}: ${(ofVault / ofFile).toFixed(2)}\n`);
  return ofVault / ofFile;
}

await compare('PUT', { rounds: 2 });
await compare('GET', { rounds: 6 });
if ((await compare('GET', { rounds: 24, name: 'cached data keys' })) < targetShare) process.exitCode = 1;
await compare('PUT', { rounds: 2, name: 'new data keys' });
await compare('GET', { rounds: 1, name: 'first reads' });
