/** Runs an installed suite against one server, in the network that run.ts has made. Both servers get the same command line. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtempDisposable, open, rm, writeFile } from 'node:fs/promises';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { installConda } from '../../e2e/programs.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys } from '../../harness/test_config.ts';
import { suiteOf, type Suite } from './suites.ts';

type Run = Record<'sdk' | 'suite' | 'server' | 'disks' | 'cases' | 'directory', string>;

const run = JSON.parse(process.argv[2] ?? '') as Run;
const address = '127.0.0.1:9000';
const outputFile = join(run.directory, `${run.server}-suite.log`);
await main();

async function main(): Promise<void> {
  assert.deepEqual(Object.keys(networkInterfaces()), ['lo']);
  const suite = suiteOf(run.sdk, run.directory);
  assert(suite !== undefined);
  const outcomesFile = join(run.directory, `${run.server}.json`);
  await rm(outcomesFile, { force: true });
  await using folder = await mkdtempDisposable(join(tmpdir(), 's3d-minio-suite-'));
  const caFile = await makeCertificate(join(folder.path, 'certs'));
  const server = await startServer(folder.path);
  try {
    const patiently = '--silent --fail --retry 120 --retry-delay 1 --retry-all-errors'.split(' ');
    execFileSync('curl', [...patiently, '--cacert', caFile, `https://${address}/minio/health/cluster`]);
    await runSuite(suite, { folder: folder.path, caFile });
    await writeFile(outcomesFile, JSON.stringify(await suite.outcomes(outputFile)));
  } finally {
    await server.kill('SIGKILL');
  }
}

async function makeCertificate(folder: string): Promise<string> {
  await mkdir(folder);
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout private.key -out public.crt -days 90 ' +
    '-subj /CN=suite -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', request.split(' '), { cwd: folder, stdio: 'pipe' });
  return join(folder, 'public.crt');
}

async function startServer(folder: string): Promise<ServerProcess> {
  const disks = join(folder, run.disks === '1' ? 'disk' : `disk{1...${run.disks}}`);
  const isMinio = run.server === 'minio';
  return ServerProcess.spawn({
    name: run.server,
    ...(isMinio ? { command: await installConda('minio', 'minio-server') } : {}),
    args: ['server', '--address', address, '--certs-dir', join(folder, 'certs'), disks],
    env: {
      HOME: folder,
      MINIO_ROOT_USER: testKeys.accessKeyId,
      MINIO_ROOT_PASSWORD: testKeys.secretAccessKey,
      ...(isMinio
        ? { MINIO_UPDATE: 'off', MINIO_CI_CD: 'on' }
        : { S3D_DIALECT: 'minio', S3D_RUNTIME_DIR: folder }),
    },
    cwd: folder,
    logFile: join(run.directory, `${run.server}.log`),
  });
}

async function runSuite(suite: Suite, { folder, caFile }: { folder: string; caFile: string }): Promise<void> {
  const [program, ...args] = suite.command;
  await using output = await open(outputFile, 'w');
  const child = spawn(program, args, {
    cwd: run.suite,
    stdio: ['ignore', output.fd, 'inherit'],
    env: {
      ...process.env,
      SERVER_ENDPOINT: address,
      ACCESS_KEY: testKeys.accessKeyId,
      SECRET_KEY: testKeys.secretAccessKey,
      ENABLE_HTTPS: '1',
      MINT_MODE: 'full',
      RUN_ON_FAIL: '1',
      CASES: run.cases,
      SSL_CERT_FILE: caFile,
      CURL_CA_BUNDLE: caFile,
      NODE_EXTRA_CA_CERTS: caFile,
      TMPDIR: folder,
    },
  });
  await once(child, 'exit');
  if (child.exitCode !== 0) throw new Error(`the suite broke off; see ${outputFile}`);
}
