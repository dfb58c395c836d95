import { globSync, readFileSync } from 'node:fs';
/** The package as users get it: packed, installed into an empty folder, started there. */
import { appendFile, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Agent, fetch } from 'undici';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import { aws } from './clients/aws_cli.ts';
import { runCommand } from './clients/command.ts';
import { randomFile, sha256OfFile } from './clients/files.ts';
import { packOnce } from './packed.ts';

let work: string;
let tarball: string;
/** What a shell of a user has, not what `make` adds to it. */
const systemPath = (process.env.PATH ?? '')
  .split(':')
  .filter((directory) => !directory.includes('node_modules'))
  .join(':');
/** With the environment of this process, which may name a proxy or a registry. */
const npm = (args: readonly string[]) =>
  runCommand('npm', { args, env: { ...(process.env as Record<string, string>), PATH: systemPath } });

beforeAll(async () => {
  work = await mkdtemp(join(tmpdir(), 's3d-install-'));
  tarball = await packOnce();
}, 600_000);
afterAll(() => rm(work, { recursive: true, force: true }));

async function emptyProject(name: string): Promise<string> {
  const directory = join(work, name);
  await mkdir(directory);
  await writeFile(join(directory, 'package.json'), '{ "name": "user", "private": true }');
  return directory;
}

async function storesAndReturns(command: string, backend: 'filesystem' | 'distributed', env = {}) {
  const config = await writeTestConfig(
    backend === 'filesystem' ? { nodes: 0, databases: 0 } : { nodes: 5, databases: 1 },
  );
  const server = await ServerProcess.start({
    name: `installed ${backend}`,
    command,
    args: ['-backend', backend, '-config', config.file],
    env,
    logFile: join(config.directory, 'server.log'),
  });
  const endpoint = { url: server.url, caFile: join(config.basePath, 'certs/ca.pem') };
  const sent = join(config.directory, 'sent');
  const digest = await randomFile(sent, 3_000_000);
  await aws(endpoint, 's3', 'mb', 's3://first');
  await aws(endpoint, 's3', 'cp', '--no-progress', sent, 's3://first/file');
  await aws(endpoint, 's3', 'cp', '--no-progress', 's3://first/file', `${sent}-back`);
  expect(await sha256OfFile(`${sent}-back`)).toBe(digest);
  const dispatcher = new Agent({ connect: { ca: await readFile(endpoint.caFile) } });
  const script = await fetch(`https://127.0.0.1:${config.port + 1000}/console/main.js`, { dispatcher });
  expect(await script.text()).toContain('Sign in to s3d');
  await server.kill('SIGTERM');
  await config.remove();
}

describe('the packed tarball in an empty folder', () => {
  let project: string;
  beforeAll(async () => {
    project = await emptyProject('project');
    await npm(['--prefix', project, 'install', tarball]);
  });

  test.each(['filesystem', 'distributed'] as const)('serves the %s backend', async (backend) => {
    await storesAndReturns(join(project, 'node_modules/.bin/s3d'), backend, { PATH: systemPath });
  });

  test('has the libraries of the webtransport driver, with HTTP/3', async () => {
    const parts = globSync(join(project, 'node_modules/s3d/dist/program/driver-*.js'));
    const driver = parts.find((part) => readFileSync(part, 'utf8').includes('loadWebTransportDriver'))!;
    const script = `const driver = await (await import(process.argv[1])).loadWebTransportDriver();
      console.log(driver.better('webtransport/http2').name)`;
    const said = await runCommand(process.execPath, {
      args: ['--input-type=module', '--eval', script, driver],
      env: { PATH: systemPath },
    });
    expect(said.trim()).toBe('webtransport');
  });

  test('holds nothing that only tests need', async () => {
    const files = (await runCommand('tar', { args: ['-tzf', tarball], env: { PATH: systemPath } })).split(
      '\n',
    );
    expect(files.filter((file) => /\/testing\/|\.test\.|\/bench\//.test(file))).toEqual([]);
    // Stack traces need the maps of the bundle.
    expect(files.filter((file) => file.endsWith('.map') && !file.includes('/dist/program/'))).toEqual([]);
    expect(files).toContain('package/dist/index.d.ts');
  });

  test('has SDKs that npm and pip install', async () => {
    const sdk = join(project, 'node_modules/s3d/sdk');
    const user = await emptyProject('sdk-user');
    const env = { ...(process.env as Record<string, string>), PYTHONPATH: join(user, 'python') };
    await npm(['--prefix', user, 'install', '--install-links', join(sdk, 'typescript')]);
    await writeFile(join(user, 'use.mjs'), "import { Client } from 's3d-client'; console.log(Client.name);");
    expect(await runCommand('node', { args: [join(user, 'use.mjs')], env })).toBe('Client\n');
    await runCommand('pip', { args: ['install', '--target', env.PYTHONPATH, join(sdk, 'python')], env });
    const program = 'from s3d_client import Client; print(Client.__name__)';
    expect(await runCommand('python3', { args: ['-c', program], env })).toBe('Client\n');
  });

  test('is a library with types', async () => {
    await writeFile(
      join(project, 'program.mts'),
      `import { openFilesystemBackend, type Backend } from 's3d';
       const backend: Backend = await openFilesystemBackend({ basePath: 'data', region: 'eu-central-1', logger: console });
       console.log(backend.type);
       await backend.close();`,
    );
    const compilerOptions = {
      strict: true,
      module: 'nodenext',
      target: 'es2024',
      types: ['node'],
      typeRoots: [resolve('node_modules/@types')],
    };
    await writeFile(
      join(project, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, files: ['program.mts'] }),
    );
    const env = { PATH: process.env.PATH ?? '' };
    await runCommand('tsc', { args: ['--project', project], env });
    const said = await runCommand('node', { args: [join(project, 'program.mjs')], env });
    expect(said.trim()).toBe('filesystem');
  });
});

test('without its own Node it runs on the oldest that package.json names, and refuses an older one', async () => {
  const { engines } = JSON.parse(await readFile('package.json', 'utf8')) as { engines: { node: string } };
  const oldest = Number(/^>=(\d+)$/.exec(engines.node)?.[1]);
  const project = await emptyProject('oldest');
  // The checksums' machine code is an optional package too, and must be named where those are left out.
  const checksums = `@node-rs/crc32-${process.platform}-${process.arch}${process.platform === 'linux' ? '-gnu' : ''}`;
  await npm(['--prefix', project, 'install', '--omit=optional', tarball, checksums]);
  const s3d = join(project, 'node_modules/.bin/s3d');

  const machine = await emptyProject('machine');
  await npm(['--prefix', machine, 'install', `node-${process.platform}-${process.arch}@${oldest}.0.0`]);
  const path = `${join(machine, 'node_modules/.bin')}:${systemPath}`;
  expect(await runCommand(s3d, { args: ['version'], env: { PATH: path } })).toContain(`Node v${oldest}.0.0`);
  await storesAndReturns(s3d, 'distributed', { PATH: path });

  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  const nats = '\n[[notifications]]\nname = "n"\ntype = "nats"\nservers = ["127.0.0.1:1"]\nsubject = "s"\n';
  await appendFile(config.file, nats);
  const start = runCommand(s3d, { args: ['-config', config.file], env: { PATH: path } });
  await expect(start).rejects.toThrow('npm install @nats-io/transport-node @nats-io/jetstream');
  await config.remove();

  const lz4 = await writeTestConfig({ nodes: 0, databases: 0, extra: '[compression]\nalgorithm = "lz4"' });
  await expect(runCommand(s3d, { args: ['-config', lz4.file], env: { PATH: path } })).rejects.toThrow(
    "compression: the package lz4-napi can't be loaded",
  );
  await lz4.remove();

  const older = await emptyProject('older');
  await writeFile(join(older, 'node'), `#!/bin/sh\necho v${oldest - 1}.9.9\n`, { mode: 0o755 });
  const refused = runCommand(s3d, { args: ['version'], env: { PATH: `${older}:${systemPath}` } });
  await expect(refused).rejects.toThrow(`v${oldest - 1}.9.9`);
});
