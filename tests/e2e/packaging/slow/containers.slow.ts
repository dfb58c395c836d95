/** Builds and runs the image with a real Docker engine, by the commands of the manual. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { findBlocks } from '../../../docs/markdown.ts';
import { installConda } from '../../programs.ts';
import { baseImageArchive } from './containers/base_image.ts';
import { startEngine, type Engine } from './containers/engine.ts';
import { previousImage } from './images.ts';

const manual = readFileSync('docs/deploy/install.md', 'utf8');
const commands = [
  ...findBlocks(manual).flatMap(({ text }) => text.split('\n')),
  ...(manual.match(/(?<=`)docker [^`\n]+(?=`)/g) ?? []),
];

/** Returns the manual's first command that begins with the words. */
function printed(start: string): string {
  const command = commands.find((text) => text.startsWith(start));
  if (command === undefined) throw new Error(`the manual has no command '${start} ...'`);
  return command;
}

const useStore = `${printed('eval "$(docker exec')}\n${printed('docker cp')}`;
const write = `${printed('aws s3 mb')}; aws s3 cp --quiet sent s3://first/object`;
const compare = 'aws s3 cp s3://first/object - | cmp sent -';
const noPrivileges = '--cap-drop ALL --security-opt no-new-privileges';
const rootKey = '-e S3D_ROOT_USER=admin -e S3D_ROOT_PASSWORD=correct-horse-battery -p 127.0.0.1:9000:9000';
const patience = { timeout: 300_000 };

let engine: Engine;
const shell = (script: string, ...args: string[]): Promise<string> => engine.shell(script, ...args);

beforeAll(async () => {
  const base = await baseImageArchive();
  engine = await startEngine();
  await shell('docker import "$1" "$(awk \'/^FROM/ { print $2; exit }\' Dockerfile)"', base);
  await shell(`${printed('docker build')} >&2; head -c 3000000 /dev/urandom > sent`);
});
afterAll(() => engine.box.close());
afterEach(async ({ task }) => {
  const logs = 'for id in $(docker ps -aq); do docker logs --tail 30 $id 2>&1; done';
  if (task.result?.state === 'fail') process.stdout.write(await shell(logs));
  await shell('docker ps -aq | xargs -r docker rm -f; docker volume prune -f; docker network prune -f');
});

async function inspect(container: string, field: string): Promise<string> {
  return (await shell('docker inspect --format "{{$2}}" "$1"', container, field)).trim();
}

async function expectHealthy(...containers: string[]): Promise<void> {
  for (const container of containers)
    await expect
      .poll(() => inspect(container, 'json .State.Health'), patience)
      .toContain('"Status":"healthy"');
}

/** Returns the manual's `docker run` with more options. */
function runLine(options = '', imageAndCommand = 's3d'): string {
  return printed('docker run -d').replace(/ s3d$/, ` ${options} ${imageAndCommand}`);
}

/** Starts the container `s3d`, and waits as the manual says. */
async function start(options = '', imageAndCommand = 's3d'): Promise<void> {
  await shell(runLine(options, imageAndCommand));
  const wait = `until docker logs s3d 2>&1 | grep 's3d ready' > /dev/null; do
    [ "$(docker inspect --format '{{.State.Running}}' s3d)" = true ] || { docker logs s3d >&2; exit 1; }
    sleep 0.3
  done`;
  await shell(wait);
}

/** Stops and removes the container `s3d`. Docker would kill it after the stop timeout, with the exit code 137. */
async function stop(): Promise<void> {
  await shell('docker stop s3d');
  expect(await inspect('s3d', '.State.ExitCode')).toBe('0');
  await shell('docker rm s3d');
}

describe('docker run', () => {
  test('gives a store that aws-cli uses, and that outlasts a stop and a crash', async () => {
    await start();
    await shell(`${useStore}; ${write}`);
    await expectHealthy('s3d');
    expect(await shell('docker exec s3d id -u')).toBe('10001\n');
    expect(await shell('docker exec s3d stat -c "%u %a" /data')).toBe('10001 755\n');
    await expect(shell('docker exec s3d touch /tmp/file')).rejects.toThrow('Read-only file system');
    expect(await shell('docker exec s3d s3d admin bucket quota first -json')).toContain('"first"');
    expect(await shell('docker exec s3d node /usr/lib/s3d/healthcheck.ts')).toBe('{"status":"ok"}');
    await stop();
    await start();
    await shell('docker rm --force s3d');
    await start();
    await shell(`${useStore}; ${compare}`);
  });

  test('takes over the volume of the previous release, with its keys and its CA', async () => {
    const [, previous = ''] =
      /image: (\S+)/.exec(await shell('docker load -i "$1"', await previousImage())) ?? [];
    await start('', previous);
    const keys = await shell(`${useStore}; { ${write}; } >&2; docker exec s3d s3d env`);
    await stop();
    await start();
    await shell(`eval "$1"; export AWS_CA_BUNDLE=$PWD/ca.pem; ${compare}`, keys);
  });

  test.for(['s3d', 's3d server /data'])('heeds a stop during the start of %s', async (command) => {
    await shell(`${runLine(rootKey, command)}; docker stop s3d`);
    expect(['0', '143']).toContain(await inspect('s3d', '.State.ExitCode'));
    await shell('docker rm s3d');
    await start(rootKey, command);
  });

  test('finds the address of `server` for the health check', async () => {
    const certificate = `mkdir -p certs; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=store \
      -addext subjectAltName=DNS:store -keyout certs/private.key -out certs/public.crt; chown -R 10001 certs`;
    await shell(certificate);
    await start(
      `${rootKey} -v "$PWD/certs:/certs:ro"`,
      's3d server /data --address 127.0.0.2:9100 -S /certs',
    );
    await expectHealthy('s3d');
    const ask = (url: string) => shell('docker exec -e S3D_HEALTH_URL="$1" s3d s3d-healthcheck >&2', url);
    await ask('https://127.0.0.2:9100/minio/health/live');
    await expect(ask('https://127.0.0.2:9100/')).rejects.toThrow('AccessDenied');
    await expect(ask('https://127.0.0.1:9100/')).rejects.toThrow('Failed to connect');
  });
});

describe('a user of its own', () => {
  test.for(['12345:0', '12345:12345', '0:0'])('%s gets a store on a new volume', async (user) => {
    await start(`--user ${user} ${noPrivileges}`);
    await shell(`${useStore}; ${write}; ${compare}`);
  });

  test.for(['s3d', 's3d server /data'])("is refused by %s on another user's store", async (command) => {
    await start(`--user 12345:0 ${rootKey}`, command);
    await stop();
    const files = 'find "$(docker volume inspect --format "{{.Mountpoint}}" s3d)" -printf "%p %U %T@\\n"';
    const before = await shell(files);
    await expect(start(`--user 23456:0 ${rootKey}`, command)).rejects.toThrow('--user 12345:0');
    expect(await inspect('s3d', '.State.ExitCode')).toBe('78');
    expect(await shell(files)).toBe(before);
  });

  test('must own a folder of the host, and is told whose it is', async () => {
    await shell('install -d -o 12345 -g 12345 -m 755 folder');
    const line = (options: string) => runLine(options).replace('-v s3d:', '-v "$PWD/folder":');
    await expect(shell(line('--rm').replace(' -d ', ' '))).rejects.toThrow(
      /exited with 78.*--user 12345:12345/s,
    );
    await shell(line(`--user 12345:12345 ${noPrivileges}`));
    await expectHealthy('s3d');
    await shell(`${useStore}; ${write}; ${compare}`);
  });

  test('root keeps the temporary folder on the volume if the root is read-only', async () => {
    await start(`--user 0:0 ${rootKey}`, 's3d server /data');
    const variables =
      'docker exec s3d sh -c \'cat /proc/$(cut -d " " -f 1 /dev/shm/s3d-server-*/process)/environ\'';
    expect((await shell(variables)).split('\0')).toContain('TMPDIR=/data');
  });
});

describe('a memory limit', () => {
  const disks = [1, 2, 3, 4].map((disk) => `-v disk${disk}:/data${disk}`).join(' ');
  test.for([
    { mib: 256, options: '', command: 's3d' },
    { mib: 512, options: `${rootKey} ${disks} --user 0:0`, command: "s3d server '/data{1...4}'" },
  ])('of $mib MiB is enough for $command under load', async ({ mib, options, command }) => {
    await start(`--memory ${mib}m --memory-swap ${mib}m ${noPrivileges} ${options}`, command);
    await expectHealthy('s3d');
    const trust =
      command === 's3d' ? `${useStore}; export NODE_EXTRA_CA_CERTS=ca.pem` : printed('eval "$(docker exec');
    const load = resolve('tests/e2e/packaging/slow/containers/load.ts');
    const output = await shell(
      `${trust}; AWS_REGION=$AWS_DEFAULT_REGION "$@" ${mib}`,
      process.execPath,
      load,
    );
    expect(output).toContain('492 objects');
    const group = (file: string) => shell(`docker exec s3d cat /sys/fs/cgroup/memory/memory.${file}`);
    expect(Number(await group('limit_in_bytes'))).toBe(mib << 20);
    expect(await group('oom_control')).toMatch(/^oom_kill 0$/m);
    expect(await shell('docker logs s3d 2>&1')).not.toContain('LevelDB could not be loaded');
    await stop();
  });
});

describe('Docker Compose', () => {
  /** Returns the script that sets the variables of aws-cli, from the commands that begin with `compose`. */
  const use = (compose: string): string =>
    `eval "$(${printed(`${compose} exec`)})"; ${printed(`${compose} cp`)}; export AWS_CA_BUNDLE=$PWD/ca.pem`;

  test('compose.yaml keeps its store through `down`', async () => {
    await shell(printed('docker compose up'));
    await expectHealthy('s3d-s3d-1');
    await shell(`${use('docker compose')}; ${write}`);
    expect(await shell('curl -sSf --cacert ca.pem https://127.0.0.1:9443/console/')).toContain('<html');
    await shell(`docker compose down; ${printed('docker compose up')}`);
    await expectHealthy('s3d-s3d-1');
    await shell(`${use('docker compose')}; ${compare}`);
  });

  test('compose.cluster.yaml outlasts two nodes and `down`, and never replaces its secret', async () => {
    const compose = 'docker compose -f compose.cluster.yaml';
    const nodes = [0, 1, 2, 3, 4].map((node) => `s3d-cluster-node${node}-1`);
    const up = printed(`${compose} up`);
    await shell(up);
    await expectHealthy(...nodes);
    const findKeys = 'docker exec "$1" sh -c \'grep -rl "PRIVATE KEY" /data /etc\'';
    for (const [index, node] of nodes.entries())
      expect(await shell(findKeys, node)).toBe(`/data/certs/node${index}.key\n`);
    const volumes = 'docker volume inspect --format "{{.Mountpoint}}" $(docker volume ls -q)';
    expect(await shell(`stat -c %a $(${volumes}) | uniq`)).toBe('755\n');
    await expect.poll(() => shell('curl -ksS https://127.0.0.1:9443/health/write')).toContain('"ok"');
    const client = await shell(`{ ${use(compose)}; ${write}; } >&2; export -p | grep ' AWS_'`);
    const read = (port: number, attempts = 1) =>
      shell(`${client}AWS_ENDPOINT_URL=https://127.0.0.1:${port} AWS_MAX_ATTEMPTS=${attempts} ${compare}`);
    for (const port of [8444, 8445, 8446]) await read(port);

    await shell(`${compose} kill node0 node1`);
    await read(8447, 5);

    await shell(`${compose} down`);
    const edit = printed(`${compose} run`);
    expect(await shell(`${edit} -c wq < /dev/null`)).toContain('[[nodes]]');
    await shell(`${compose} run --rm --entrypoint sed setup -i '$a# edited' cluster.toml < /dev/null`);
    await shell(up);
    await expectHealthy(...nodes);
    await read(8443);
    expect(await shell(`${compose} exec node4 cat cluster.toml`)).toContain('# edited');

    const secret = await shell(`${compose} exec node0 cat cluster.secret`);
    await shell(`${compose} rm --force setup; docker volume rm s3d-cluster_authority`);
    await expect(shell(up)).rejects.toThrow('exit 78');
    expect(await shell(`${compose} logs setup`)).toContain('restore it');
    expect(await shell(`${compose} exec node0 cat cluster.secret`)).toBe(secret);
  });

  test('a file for MinIO runs its job once the store is healthy', async () => {
    await shell(
      `mkdir -p minio; cd minio
       sed 's|image: minio/minio|image: s3d|' "$1" > compose.yaml
       cp "$2" mc
       printf '%s\\n' 'FROM s3d' 'USER 0' 'COPY mc /usr/bin/mc' > Dockerfile
       docker build -t minio/mc .
       docker compose up -d`,
      resolve('tests/e2e/packaging/minio.compose.yaml'),
      await installConda('mc', 'minio-client'),
    );
    expect(await shell('docker wait minio-setup-1')).toBe('0\n');
    await shell(`export AWS_ENDPOINT_URL=http://127.0.0.1:9000 AWS_DEFAULT_REGION=us-east-1
      export AWS_ACCESS_KEY_ID=app AWS_SECRET_ACCESS_KEY=secret-of-the-app
      aws s3 cp sent s3://uploads/object; aws s3 cp s3://uploads/object - | cmp sent -`);
  });
});
