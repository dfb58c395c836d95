/** The single executable on the smallest Debian, with a read-only root and as a user without a name. */
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildBinary } from '../../../../packaging/binary/build.ts';
import { awsEnvironment } from '../../../harness/endpoint.ts';
import { installPython, venv } from '../../install_clients.ts';
import { installDebian } from '../../programs.ts';
import { below, mountSystem, openNamespaces, run, type Environment } from '../namespaces.ts';
import { startServer } from '../store.ts';

test('the file and two commands give a store that aws-cli uses', async () => {
  await installDebian(['debootstrap', 'iproute2']);
  await installPython();
  const folder = await mkdtemp(join(tmpdir(), 's3d-bare-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const root = join(folder, 'root');
  const debootstrap = ['unshare', '--mount', 'debootstrap', '--variant=minbase', 'bookworm', root];
  await Promise.all([
    run(debootstrap, process.env as Environment),
    buildBinary({ arch: 'x64', file: join(folder, 's3d') }),
  ]);
  expect(await run(['find', root, '-name', 'node', '-o', '-name', 'libatomic*'])).toBe('');

  const machine = await openNamespaces({ network: true });
  onTestFinished(() => machine.close());
  await machine.shell(
    `root=$1/root
     install -m 755 "$1/s3d" "$root/usr/local/bin/s3d"
     install -d -o 1234 "$root/store"
     mount --bind "$root" "$root"
     mount --bind "$root/store" "$root/store"
     ${mountSystem}
     mount -o remount,bind,ro "$root"`,
    folder,
  );
  const user = { user: '1234:1234', cwd: '/store', env: { PATH: '/usr/local/bin' } };
  const s3d = [...machine.prefix, ...below(root, user), 's3d'];
  await run([...s3d, 'init']);
  const server = await startServer(s3d, join(folder, 'log'));
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });

  const caFile = join(root, 'store/data/certs/ca.pem');
  const variables = JSON.parse(await run([...s3d, 'env', '-json'])) as Environment;
  const env = { ...awsEnvironment({ url: server.url, caFile }), ...variables, AWS_CA_BUNDLE: caFile };
  const aws = (...args: string[]) => run([...machine.prefix, join(venv, 'bin/aws'), 's3', ...args], env);
  const content = randomBytes(20_000_000);
  await writeFile(join(folder, 'sent'), content);
  await aws('mb', 's3://first');
  await aws('cp', join(folder, 'sent'), 's3://first/object');
  await aws('cp', 's3://first/object', join(folder, 'received'));
  expect((await readFile(join(folder, 'received'))).equals(content)).toBe(true);
  expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
});
