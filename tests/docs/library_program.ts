/**
 * Program of a user who has installed s3d, with every option of the library. `tests/integration/server/embed.test.ts` runs it. `make
 * docs-check` compiles it against the package's declarations, with `s3d` instead of the path below.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  BackendError,
  KeyringError,
  openDistributedBackend,
  openFilesystemBackend,
  readKeyring,
  UsageError,
  type Backend,
  type ChangeObserver,
  type EmbeddedBackend,
  type EmbedOptions,
  type EncryptionOptions,
  type EncryptionStatus,
  type Engine,
  type EnginePorts,
  type EngineWorker,
  type FilesystemBackendOptions,
  type FilesystemBucket,
  type Keyring,
  type KeySource,
  type LifecycleOptions,
  type Logger,
  type ObjectChange,
} from '../../index.ts';

const [directory = '', configFile = ''] = process.argv.slice(2);
const owner = { id: 'me', displayName: 'me' };
const authorize = (): void => undefined;

const found: string[] = [];
const logger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: (_fields, message) => void found.push(message),
  error: (_fields, message) => void found.push(message),
};

const source: KeySource = { file: join(directory, 'keys') };
const encryption: EncryptionOptions = {
  atRest: true,
  readKeyring: (): Promise<Keyring> => readKeyring(source),
  rotates: true,
  rotationDelayMs: 0,
  onRefused: (error) => void found.push(error.message),
};
const lifecycle: LifecycleOptions = { tickMs: 60_000, rowsPerPage: 100 };
const buckets: readonly FilesystemBucket[] = [
  { name: 'photos', owner, public: false },
  { name: 'served', owner, public: true, pathname: join(directory, 'served') },
];

const changes: string[] = [];
const observe = ({ clock }: EnginePorts): ChangeObserver => {
  return (change: ObjectChange) => {
    if (change.atMs <= clock()) changes.push(`${change.event} ${change.key}`);
    return { operations: [] };
  };
};
const work = (): EngineWorker => ({
  start: () => void changes.push('started'),
  close: async () => void changes.push('closed'),
});

const options: FilesystemBackendOptions = {
  basePath: join(directory, 'filesystem'),
  region: 'us-east-1',
  logger,
  buckets,
  gcDelayMs: 1000,
  encryption,
  compressionLevel: 3,
  clock: () => Date.now(),
  lifecycle,
  storageClasses: ['REDUCED_REDUNDANCY'],
  observers: [observe],
  workers: [work],
};

async function putAndGet(backend: Backend, storageClass: string): Promise<string> {
  const metadata = { system: { contentType: 'text/plain' }, user: {} };
  const body = { stream: (async function* () { yield Buffer.from('hello'); })() }; // prettier-ignore
  await backend.putObject({ bucket: 'photos', key: 'a', owner, authorize, metadata, body, storageClass });
  const object = await backend.getObject({ bucket: 'photos', key: 'a', authorize });
  const pieces: Uint8Array[] = [];
  for await (const piece of object.body) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

const listeners = (): string => process.eventNames().map(String).sort().join(' ');
const listenersBefore = listeners();

await writeFile(source.file, 'a1'.repeat(32), { mode: 0o600 });
const filesystem: Engine = await openFilesystemBackend(options);
const content = [await putAndGet(filesystem, 'REDUCED_REDUNDANCY')];
const status: EncryptionStatus | undefined = await filesystem.encryptionStatus();
await filesystem.close();

const refusals: string[] = [];
for (const wrong of [
  { ...options, region: '' },
  { ...options, encryption: { atRest: false } },
]) {
  await openFilesystemBackend(wrong).catch((error: unknown) => {
    if (error instanceof UsageError || error instanceof KeyringError) refusals.push(error.name);
  });
}

const embedOptions: EmbedOptions = {
  configFile,
  node: -1,
  logger,
  onFatal: (error) => found.push(error.message),
};
const opened: EmbeddedBackend = await openDistributedBackend(embedOptions);
await opened.backend.createBucket({ bucket: 'photos', owner, region: 'us-east-1' });
content.push(await putAndGet(opened.backend, 'STANDARD'));
await opened.backend
  .headBucket({ bucket: 'nothing', authorize })
  .catch((error: unknown) => error instanceof BackendError && refusals.push(error.code));
// This works like for the filesystem backend. `opened.close()` does the same.
await opened.backend.close();

const sameListeners = listeners() === listenersBefore;
process.stdout.write(
  JSON.stringify({ content, active: status?.active, changes, refusals, sameListeners, found }),
);
