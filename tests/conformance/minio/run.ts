/**
 * Runs the functional tests of minio-go, minio-js or minio-py over TLS against a store that it starts:
 *
 *   node tests/conformance/minio/run.ts --sdk go|js|py --suite CHECKOUT [--backend filesystem|distributed]
 *
 * The suite is a checkout of your own; nothing of it is kept here. Its output and the store's log go to
 * artifacts/conformance/minio-<sdk>-<backend>/. Exit code 0 says that the suite ran to its end, not that all cases passed.
 */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, open, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';
import type { CaseOutcome } from '../outcomes.ts';
import { suiteOf, type Suite } from './suites.ts';

const { values: flags } = parseArgs({
  options: {
    sdk: { type: 'string', default: '' },
    suite: { type: 'string', default: '' },
    backend: { type: 'string', default: 'filesystem' },
  },
});
const directory = resolve(`artifacts/conformance/minio-${flags.sdk}-${flags.backend}`);
const outputFile = join(directory, 'suite.log');
const maxReasonLength = 300;
await main();

async function main(): Promise<void> {
  const suite = suiteOf(flags.sdk, directory);
  if (suite === undefined || flags.suite === '' || !['filesystem', 'distributed'].includes(flags.backend)) {
    throw new Error('usage: run.ts --sdk go|js|py --suite CHECKOUT [--backend filesystem|distributed]');
  }
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  for (const [program, ...args] of suite.install) {
    execFileSync(program, args, { cwd: flags.suite, stdio: 'inherit' });
  }
  const config = await writeConfig(flags.backend === 'distributed');
  let server: ServerProcess | undefined;
  try {
    server = await ServerProcess.start({
      name: flags.backend,
      args: ['-config', config.file, '-backend', flags.backend],
      logFile: join(directory, 's3d.log'),
    });
    await runSuite(suite, config);
    print(await suite.outcomes(outputFile));
  } finally {
    await server?.kill('SIGTERM');
    await config.remove();
  }
}

async function writeConfig(distributed: boolean): Promise<TestConfig> {
  const config = await writeTestConfig({
    nodes: distributed ? 5 : 0,
    databases: distributed ? 1 : 0,
    region: 'us-east-1',
    top: 'signature_v2 = "all"',
    extra: '[encryption]\nkey_file = "../encryption.keys"',
  });
  const keys = `active = "suite"\n[[keys]]\nid = "suite"\nkey = "${randomBytes(32).toString('hex')}"\nkms = true\n`;
  await writeFile(join(config.directory, 'encryption.keys'), keys, { mode: 0o600 });
  return config;
}

async function runSuite(suite: Suite, config: TestConfig): Promise<void> {
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  const [program, ...args] = suite.command;
  const output = await open(outputFile, 'w');
  try {
    const child = spawn(program, args, {
      cwd: flags.suite,
      stdio: ['ignore', output.fd, 'inherit'],
      env: {
        ...process.env,
        // Without this, the suites use MinIO's public server.
        SERVER_ENDPOINT: `127.0.0.1:${config.port}`,
        ACCESS_KEY: testKeys.accessKeyId,
        SECRET_KEY: testKeys.secretAccessKey,
        ENABLE_HTTPS: '1',
        MINT_MODE: 'full',
        RUN_ON_FAIL: '1',
        SSL_CERT_FILE: caFile,
        NODE_EXTRA_CA_CERTS: caFile,
        TMPDIR: config.directory,
      },
    });
    await once(child, 'exit');
    if (child.exitCode !== 0) throw new Error(`the suite broke off; see ${outputFile}`);
  } finally {
    await output.close();
  }
}

function print(outcomes: readonly CaseOutcome[]): void {
  for (const { outcome, name, reason } of outcomes.filter((one) => one.outcome !== 'passed')) {
    process.stdout.write(`${outcome}\t${name}\t${reason.replace(/\s+/g, ' ').slice(0, maxReasonLength)}\n`);
  }
  for (const outcome of ['passed', 'failed', 'skipped'] as const) {
    process.stdout.write(`${outcome}: ${outcomes.filter((one) => one.outcome === outcome).length}\n`);
  }
}
