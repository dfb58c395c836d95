/** A compose file that was written for MinIO, with our image in place of MinIO's. Its job runs the real mc. */
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { installConda, installDebian } from '../programs.ts';
import { composeServices, type Service } from './compose.ts';
import { addressOf, connect, Container, namedVolume, type Mount } from './container.ts';
import { buildImage, type Image } from './dockerfile.ts';
import { run } from './namespaces.ts';

let folder: string;
let image: Image;
let store: Service;
let job: Service;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-minio-compose-'));
  await installDebian(['iproute2']);
  image = await buildImage(folder);
  const services = await composeServices('tests/e2e/packaging/minio.compose.yaml');
  store = services['minio']!;
  job = services['setup']!;
}, 600_000);
afterAll(() => rm(folder, { recursive: true, force: true }));

/** Creates the file's two containers in one network. That of the job is our image with the real mc. */
async function createContainers(options: { readonly mounts: readonly Mount[]; readonly user?: string }) {
  const env = store.environment ?? {};
  const server = await Container.create(image, { ...options, env, hasSharedMemory: true });
  const client = await Container.create(image, {
    mounts: [
      { source: await installConda('mc', 'minio-client'), target: '/usr/bin/mc' },
      { source: await mkdtemp(join(folder, 'home-')), target: '/tmp' },
    ],
    user: '0:0',
    env: { HOME: '/tmp', MC_HOST_app: 'http://app:secret-of-the-app@minio:9000' },
    hosts: [`${addressOf(0)} minio`],
  });
  const network = await connect([server, client]);
  onTestFinished(async () => {
    for (const part of [server, client, network]) await part.close();
  });
  return {
    server,
    shell: (script: string) => client.exec('sh', '-ec', script),
    runJob: async () => {
      await server.exec(...store.healthcheck!.test.slice(1));
      await client.exec(...job.entrypoint!);
    },
  };
}

const write = 'echo private | mc pipe -q app/uploads/a; echo open | mc pipe -q store/public/b';

/** Checks the objects of `write`, and the rights that the job gives. */
async function expectProvisioned(shell: (script: string) => Promise<string>): Promise<void> {
  expect(await shell('mc cat app/uploads/a; curl -sf http://minio:9000/public/b')).toBe('private\nopen\n');
  expect(await shell('curl -s http://minio:9000/uploads/a')).toContain('AccessDenied');
  await expect(shell('echo x | mc pipe app/public/c')).rejects.toThrow(
    /Insufficient permissions|Access Denied/,
  );
}

test('on an empty volume, the job and the usual health checks work', async () => {
  const volume = await namedVolume(image, { name: 'empty', target: '/data' });
  const { server, shell, runJob } = await createContainers({ mounts: [volume] });
  await expect(server.exec(...image.healthcheck)).rejects.toThrow('exited with 1');
  const first = await server.start(...image.entrypoint, ...store.command!);
  await runJob();
  await shell(write);
  await expectProvisioned(shell);

  await server.exec(...image.healthcheck);
  await server.exec('curl', '-f', 'http://localhost:9000/minio/health/live');
  await server.exec('timeout', '5s', 'bash', '-c', ':> /dev/tcp/127.0.0.1/9000');
  await server.exec('env', 'MC_HOST_own=http://key:secret@127.0.0.1:9000', 'mc', 'ready', 'own');
  await expect(server.exec('mc', 'mb', 'local/other')).rejects.toThrow("only 'mc ready ALIAS'");
  expect(await server.exec('s3d', 'admin', 'user', 'list')).toContain('app');
  expect(await shell('curl -sfL http://minio:9001/console/')).toContain('<html');
  expect(await first.kill('SIGTERM')).toEqual({ code: 0, signal: null });
  expect(await readdir(volume.source)).toEqual(['.s3d.sys']);

  await expect(server.exec(...image.entrypoint)).rejects.toThrow('the command: server /data');
  await server.start('sh', '-c', 'exec minio server data');
  await runJob();
  await expectProvisioned(shell);
});

test("on a volume that MinIO has filled, it needs only the line 'user:' that it names", async () => {
  const volume = { source: join(folder, 'filled'), target: '/data' };
  await mkdir(volume.source, { mode: 0o755 });
  const minio = { source: await installConda('minio', 'minio-server'), target: '/usr/bin/real-minio' };
  const home = { source: await mkdtemp(join(folder, 'home-')), target: '/nonexistent' };
  const old = await createContainers({ mounts: [volume, minio, home], user: '0:0' });
  const real = old.server.spawn('env', 'MINIO_BROWSER=off', minio.target, ...store.command!);
  await old.runJob();
  await old.shell(write);
  await real.kill('SIGTERM');
  const filesOfMinio = (): Promise<string> =>
    run(['sh', '-c', 'find "$0" -name .s3d.sys -prune -o -type f -exec md5sum {} + | sort', volume.source]);
  const before = await filesOfMinio();

  const unprivileged = await createContainers({ mounts: [volume] });
  await expect(unprivileged.server.exec(...image.entrypoint, ...store.command!)).rejects.toThrow(
    /user: "?0:0/,
  );

  const { server, shell, runJob } = await createContainers({ mounts: [volume], user: '0:0' });
  await server.start(...image.entrypoint, ...store.command!);
  await shell('mc alias set store http://minio:9000 admin correct-horse-battery');
  await expectProvisioned(shell);
  await runJob();
  await expectProvisioned(shell);
  expect(await filesOfMinio()).toBe(before);
});
