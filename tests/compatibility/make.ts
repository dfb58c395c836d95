/**
 * `node tests/compatibility/make.ts DIRECTORY [--program bin/s3d]` creates small stores with the program of this
 * checkout, or another one, and packs each into an archive in the directory. compatibility.test.ts opens them with
 * every later version. So add archives when the format changes, and never replace them.
 */
import { given } from '../../base/given.ts';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { homedir, hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { pack } from './archive.ts';
import {
  fillMinio,
  fillPlain,
  fillSealed,
  fillUndone,
  nameOf,
  noise,
  otherAlgorithms,
  sha256,
  Writer,
} from './contents.ts';
import { quotaPath, type CleanStore, type Digest, type ExpectedStore, type KilledStore } from './expected.ts';
import { contentsOf, observe, type Fields, type Seen } from './observe.ts';
import { fillRemotes } from './remotes.ts';
import { owner, region, RunningStore, type Backend, type KeyPair } from './store.ts';

const servedBucket = 'served';
const foreignFile = 'a file that s3d did not write';
const writesBeforeKill = 200;
/** Encryption keys that are only used in these stores. */
const keyring = `active = "2026"
kms_default = "team"
[[keys]]
id = "2026"
key = "${noise('key 2026', 32).toString('base64')}"
[[keys]]
id = "team"
key = "${noise('key team', 32).toString('base64')}"
`;

const { values, positionals } = parseArgs({
  options: { program: { type: 'string', default: 'bin/s3d' } },
  allowPositionals: true,
});
const [target] = positionals;
if (target === undefined)
  throw new Error('usage: node tests/compatibility/make.ts DIRECTORY [--program FILE]');
const program = resolve(values.program);
const { stdout } = await promisify(execFile)(program, ['version']);
const madeBy = stdout.trim();
await mkdir(target, { recursive: true });
// A cluster records the paths of its disks, so this one must tell nothing about the machine or its user.
const work = await mkdtemp('/tmp/s3d-compatibility-');
try {
  await make('filesystem', (directory) => fillStore(directory, 'filesystem'));
  await make('distributed', (directory) => fillStore(directory, 'distributed'));
  await make('killed', fillAndKill);
} finally {
  await rm(work, { recursive: true });
}

async function make(name: string, fill: (directory: string) => Promise<ExpectedStore>): Promise<void> {
  const directory = join(work, name);
  await mkdir(join(directory, 'data'), { recursive: true });
  const expected = await fill(directory);
  await writeFile(join(directory, 'expected.json'), JSON.stringify(expected));
  // Certificates expire. The next start creates new ones.
  await rm(join(directory, 'data', 'certs'), { recursive: true });
  await refuseTraces(directory);
  const file = join(resolve(target ?? '.'), `${name}.tar.zst`);
  await pack(directory, file);
  process.stdout.write(`${file}: ${Math.ceil((await stat(file)).size / 1024)} KiB\n`);
}

/** Creates a store that contains everything S3 can store, written before and after encryption was configured. */
async function fillStore(directory: string, backend: Backend): Promise<CleanStore> {
  await writeFile(join(directory, 's3d.toml'), configText(backend, { sealed: false }));
  if (backend === 'filesystem') {
    await mkdir(join(directory, 'data', 'served'));
    await writeFile(join(directory, 'data', 'served', 'file'), foreignFile);
  }
  const contents = new Map<string, string>();
  await whileRunning({ directory, backend }, async (store) => {
    const writer = new Writer(store, contents);
    await fillMinio(writer);
    // In the dialect `minio`, the unfinished uploads would expire.
    await store.admin('PUT', '/dialect', { dialect: 'aws', accept: ['opens', 'closes', 'changes'] });
    await fillPlain(writer);
  });
  await writeFile(join(directory, 'data', 'keys.toml'), keyring, { mode: 0o600 });
  await writeFile(join(directory, 's3d.toml'), configText(backend, { sealed: true }));
  return whileRunning({ directory, backend }, async (store) => {
    const writer = new Writer(store, contents);
    await fillSealed(writer);
    await fillRemotes(store, contents);
    const undoTo = await fillUndone(writer, store);
    await writer.setting(
      'tiered',
      'encryption',
      '<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>',
    );
    if (backend === 'filesystem') {
      await writer.put({ bucket: servedBucket, key: 'folder/through S3' }, 'a file');
      // `file` is a file, so there can't be a file below it.
      await writer.put({ bucket: servedBucket, key: 'file/below' }, 'not a file of this name');
      contents.set(
        nameOf({ bucket: servedBucket, key: 'file', versionId: '' }),
        sha256(Buffer.from(foreignFile)),
      );
    }
    const policy = [{ bucket: 'plain', actions: ['s3:GetObject'] }];
    const reader = await createKey(store, '/users', { name: 'reader', account_id: '111111111111', policy });
    const serviceKey = await createKey(store, '/users/reader/service-keys', {
      expires: '2089-12-31T00:00:00Z',
      description: 'a service account',
      policy,
    });
    const profiles = [{ name: 'web', account_id: '111111111111' }];
    const groups = [{ name: 'former', account_id: '111111111111', disabled: true }];
    await store.admin('POST', '/users/import', {
      version: 2,
      users: [],
      groups,
      instance_profiles: profiles,
    });
    const answers = await giveOrders(store, backend);
    await store.admin('PUT', quotaPath, { max_bytes: 1 << 30, max_objects: 1000 });
    const seen = await observe(store);
    assert.deepEqual(contentsOf(seen), contents, 'the store shows what was written');
    return {
      madeBy,
      backend,
      end: 'stopped',
      seen: withoutFileTimes(seen),
      users: await store.admin('GET', '/users'),
      exported: { groups, instance_profiles: profiles },
      quota: await store.admin('GET', quotaPath),
      reader,
      serviceKey,
      answers,
      undoTo,
    };
  });
}

async function createKey(store: RunningStore, path: string, body: object): Promise<KeyPair> {
  const key = (await store.admin('POST', path, body)) as Record<
    'access_key_id' | 'secret_access_key',
    string
  >;
  return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
}

/** Makes the changes of an operator that outlast a restart. Returns what the admin API must show of them. */
async function giveOrders(store: RunningStore, backend: Backend): Promise<Record<string, object>> {
  await store.admin('PUT', '/config', { 'gc.ratio': 0.3 });
  const answers = {
    '/keys': (await store.admin('GET', '/keys')) as object,
    '/dialect': { dialect: 'aws' },
    '/config': { settings: { 'gc.ratio': { value: 0.3 } } },
  };
  if (backend === 'filesystem') return answers;
  await store.admin('POST', '/scrub/pause');
  await store.admin('POST', '/rebalance/stop');
  return { ...answers, '/scrub': { paused: true }, '/rebalance': { stopped: true } };
}

/**
 * Removes times and metadata of files in a bucket that serves a directory. Format version 1 lost the metadata when the
 * directory was copied.
 */
function withoutFileTimes(seen: Seen): Seen {
  const served = seen.buckets[servedBucket];
  if (served === undefined) return seen;
  const keyOf = (row: Fields): Fields => ({ Key: row['Key'] });
  return {
    buckets: {
      ...seen.buckets,
      [servedBucket]: {
        ...served,
        listed: served.listed.map(keyOf),
        versions: served.versions.map(keyOf),
      },
    },
    versions: seen.versions.map((version) => {
      if (version.bucket !== servedBucket) return version;
      const { bucket, key, versionId, isDeleteMarker, sha256: digest } = version;
      return { bucket, key, versionId, isDeleteMarker, ...given({ sha256: digest }) };
    }),
  };
}

/** Creates a store that ends by `kill -9` while small objects are written, overwritten and deleted. */
async function fillAndKill(directory: string): Promise<KilledStore> {
  await writeFile(join(directory, 's3d.toml'), configText('distributed', { sealed: false }));
  const store = await RunningStore.start({ directory, backend: 'distributed', program });
  const bucket = 'load';
  const acknowledged = new Map<string, Digest>();
  const inDoubt = new Map<string, readonly Digest[]>();
  let writes = 0;
  let isKilled = false;
  const write = async (worker: number): Promise<void> => {
    for (let n = 0; !isKilled; n++) {
      const key = `${worker}/${n % 10}`;
      const content = n % 7 === 6 ? undefined : noise(`${key} ${n}`, 100 + ((n * 37) % 3000));
      const digest = content === undefined ? null : sha256(content);
      inDoubt.set(key, [acknowledged.get(key) ?? null, digest]);
      try {
        await store.send({
          bucket,
          key,
          ...(content === undefined ? { method: 'DELETE' } : { method: 'PUT', body: content }),
        });
      } catch (error) {
        // The process was killed during this request, so its outcome is unknown.
        if (isKilledNow()) return;
        throw error;
      }
      acknowledged.set(key, digest);
      inDoubt.delete(key);
      writes++;
      if (writes === writesBeforeKill) {
        isKilled = true;
        await store.kill();
      }
    }
  };
  const isKilledNow = (): boolean => isKilled;
  try {
    await store.send({ method: 'PUT', bucket });
    await Promise.all([0, 1, 2, 3, 4, 5].map(write));
  } finally {
    await store.kill();
  }
  if (inDoubt.size === 0) throw new Error('nothing was under way when it was killed');
  return {
    madeBy,
    backend: 'distributed',
    end: 'killed',
    bucket,
    acknowledged: Object.fromEntries(acknowledged),
    inDoubt: Object.fromEntries(inDoubt),
  };
}

/** Starts the store, runs `work` and stops the store. If the work fails, kills the store. */
async function whileRunning<T>(
  at: { readonly directory: string; readonly backend: Backend },
  work: (store: RunningStore) => Promise<T>,
): Promise<T> {
  const store = await RunningStore.start({ ...at, program });
  try {
    const result = await work(store);
    await store.stop();
    return result;
  } finally {
    await store.kill();
  }
}

/**
 * Checks that no file reveals where, or on which machine, the store was created.
 * @throws Error that names the file
 */
async function refuseTraces(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true, recursive: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const content = await readFile(path);
    const found = [process.cwd(), homedir(), hostname()].filter((trace) => {
      // Random data contains any short name by chance.
      return trace.length >= 6 && content.includes(trace);
    });
    if (found.length > 0) throw new Error(`${path} holds ${found.join(' and ')}`);
  }
}

/** Returns the config of the store. `sealed`: with encryption and compression. */
function configText(backend: Backend, { sealed }: { readonly sealed: boolean }): string {
  const lines = [
    'version = "1.0"',
    `region = "${region}"`,
    'initial_dialect = "minio"',
    'port = 11000',
    '[[storage_classes]]\nname = "REDUCED_REDUNDANCY"\ndata = 1\nparity = 0',
    '[[notifications]]\nname = "hook"\ntype = "webhook"\nurl = "http://127.0.0.1:11050/events"',
    `[[auth]]\naccess_key_id = "${owner.accessKeyId}"\nsecret_access_key = "${owner.secretAccessKey}"`,
    'account_id = "111111111111"\nname = "owner"\nemail = "owner@example.com"\nadmin = true',
  ];
  if (sealed) {
    lines.push('[encryption]\nkey_file = "keys.toml"', '[compression]\nalgorithm = "zstd"');
    for (const name of otherAlgorithms)
      lines.push(`[[compression.rules]]\nbucket = "${name}"\nalgorithm = "${name}"`);
  }
  lines.push('[objects]\ninline = "1KiB"');
  if (backend === 'filesystem') lines.push('[[buckets]]\nname = "served"\npathname = "served/"');
  else {
    lines.push(
      '[rs]\ndata = 1\nparity = 1',
      '[archive]\ndisks = true',
      '[[db]]\nid = 1\nhost = "127.0.0.1"\nport = 11021\nraft_port = 11031\npath = "db/"',
      'access_key_id = "compatibility-db"\nsecret_access_key = "made-for-the-compatibility-test"',
      ...[0, 1].map(
        (id) => `[[nodes]]\nid = ${id}\nhost = "127.0.0.1"\nport = ${11040 + id}\npath = "shards/${id}/"`,
      ),
    );
  }
  return `${lines.join('\n')}\n`;
}
