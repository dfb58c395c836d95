import { join, resolve } from 'node:path';
import { visibleText } from '../../../base/text/visible_text.ts';
import { watchBucketFolders } from '../../../provision/volumes/bucket_folders.ts';
import { blamingExtraFile, runFiles } from '../../../provision/volumes/generated_config.ts';
import { Keeper } from '../../../provision/volumes/keeper.ts';
import type { PreparedStore } from '../../../provision/volumes/prepared_store.ts';
import { renewCertificates } from '../../../provision/volumes/renewal.ts';
import { mountPointOf } from '../../../server/disks/directories.ts';
import type { ProcessContext } from '../../../server/process/context.ts';
import { shortLineNotes } from '../../../provision/volumes/roster.ts';
import { RunFolder } from '../../../provision/volumes/run_folder.ts';
import { processMark, runNames } from '../../../provision/volumes/running.ts';
import { confineTempFolder, prepareStore, writeDisks } from '../../../provision/volumes/start.ts';
import { keptOfMinio } from '../../../provision/volumes/minio_parity.ts';
import { stateFiles } from '../../../provision/volumes/state_files.ts';
import { pathsIn, unservedFiles } from '../../../provision/volumes/unserved_files.ts';
import { volumesText } from '../../../provision/volumes/volumes.ts';
import { completeRecover, shellQuote } from '../../../server/config/command_line.ts';
import { parseFlags, type Flags } from '../../../server/config/flags.ts';
import { loadConfig } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';
import { knownPasswordWarning } from '../../../server/process/credentials.ts';
import { ServiceManager } from '../../../server/process/service_manager.ts';
import { describeFailure, exitCodeOfServer } from '../../../server/process/start_failure.ts';
import type { Call } from '../../cli/call.ts';
import { isNamedMinio } from '../../cli/minio_name.ts';
import { serve } from '../serve.ts';
import { withLastingPaths } from './extra_config.ts';
import { announceAsMinio } from './minio_lines.ts';
import { readSettings, type ServerSettings } from './settings.ts';
import { openLogger } from '../../../server/process/logger.ts';
import { endOrder } from '../../../provision/grow/order.ts';

/**
 * Runs `s3d server`.
 * @returns the exit code, which follows the rule of a server rather than that of a command
 */
export async function server(call: Call): Promise<number> {
  const manager = ServiceManager.starting(say);
  let disks: string | undefined;
  try {
    const settings = readSettings(call);
    disks = volumesText(settings.volumes);
    for (const notice of settings.notices) say(`warning: ${notice}`);
    const store = await prepareStore(settings, { say });
    try {
      return await run(call, { manager, settings: withStored(call, { settings, store }), store });
    } finally {
      await store.lock.release();
    }
  } catch (error) {
    const isUsage = error instanceof UsageError;
    const message = isUsage ? error.message : describeFailure(error);
    call.output.error(
      isUsage ? error.kind : 'failure',
      completeRecover(message, () => disks),
    );
    return exitCodeOfServer(error);
  }
}

interface Start {
  readonly settings: ServerSettings;
  readonly store: PreparedStore;
}

/** Adds the settings that the store has kept of MinIO's config. */
function withStored(call: Call, { settings, store }: Start): ServerSettings {
  const { variables: stored } = keptOfMinio(store.secrets.files);
  if (Object.keys(stored).length === 0) return settings;
  say(
    `unless they are set, these variables have the values of MinIO's stored config: ${Object.keys(stored).join(', ')}`,
  );
  const whole = readSettings(call, stored);
  for (const notice of whole.notices) if (!settings.notices.includes(notice)) say(`warning: ${notice}`);
  return whole;
}

async function run(
  { env, output }: Call,
  { settings, store, manager }: Start & { readonly manager: ServiceManager },
): Promise<number> {
  const folder = RunFolder.create(env, store);
  // A second signal ends the process without unwinding.
  process.once('exit', () => folder.remove());
  const files = {
    ...runFiles(settings, store, folder.path),
    [runNames.process]: processMark(process.pid) ?? '',
  };
  folder.write({ ...(await stateFiles(store.disks)), ...files });
  const configFile = join(folder.path, runNames.config);
  const parsed = parseFlags([`--config=${configFile}`, ...store.flags], {
    S3D_LOG_LEVEL: settings.logLevel,
    S3D_DIALECT: settings.dialect,
  });
  const flags: Flags = output.isJson ? { ...parsed, terminalLog: 'json' } : parsed;
  const blame = (error: unknown): never => {
    throw blamingExtraFile(error, settings, configFile);
  };
  // A mistake in the settings shows here, before the disks are changed.
  const config = await loadConfig(configFile, flags).then(withLastingPaths).catch(blame);
  for (const problem of await writeDisks(store, { config, say, logger: openLogger(flags) }))
    say(`warning: ${problem}`);
  await confineTempFolder(store);
  await renewCertificates(config, Date.now());
  if (!folder.isInMemory)
    say(
      `warning: the opened secrets are in ${folder.path}, which is on a disk; S3D_RUNTIME_DIR names a folder in memory`,
    );
  startLines({ settings, store }).forEach(say);
  const { certificates, extraFile } = settings;
  const named = [...certificates.folders, certificates.authorities ?? [], extraFile?.value ?? []].flat();
  const suggestions = unservedFiles(
    store.disks.filter(({ state }) => state === 'used' || state === 'empty').map(({ path }) => path),
    {
      besideMinio: store.besideMinio,
      used: new Set([...pathsIn(config), ...named.map((path) => resolve(path))]),
    },
  );
  for (const { problem, remedy } of await suggestions()) print(`warning: ${problem}; ${remedy}`);
  const printAdvice = (text: string): void =>
    print(completeRecover(text, () => volumesText(settings.volumes)));
  let roles: ProcessContext['roles'] | undefined;
  const lineNotes = (): ReturnType<typeof shortLineNotes> => {
    // Disks come and go while s3d runs. A store in one folder has no nodes.
    const nodes = roles?.nodes.map(({ path }) => mountPointOf(path)) ?? [];
    const disks = nodes.length > 0 ? nodes : store.disks.map(({ path }) => path);
    return shortLineNotes([...new Set([...disks, ...store.joining.map(({ path }) => path)])], store.line);
  };
  return serve(flags, printAdvice, {
    suggestions: async () => [...(await suggestions()), ...(store.keeper?.suggestions ?? lineNotes())],
    isConfigFound: true,
    hasFoundDisks: true,
    manager,
    allowsExampleKeys: settings.passwords.isWellKnown,
    onStarted: async (context, running) => {
      roles = context.roles;
      if (store.plan !== undefined) await store.lock.release();
      const first = store.disks.find(({ position, member }) => position === 0 && member !== undefined);
      if (store.isConverted && first !== undefined) await endOrder(first.folder, context.roles);
      new Keeper(context, { store, run: folder, files, certificates }).start();
      if (running !== undefined) store.keeper?.start(context, running);
      await watchBucketFolders(context, store);
      if (isNamedMinio(env)) announceAsMinio(context, store).forEach(say);
    },
  }).catch(blame);
}

function startLines({ settings, store }: Start): string[] {
  const { secrets, disks, isFounding } = store;
  const { passwords, certificates } = settings;
  const { madeKey } = secrets.seal;
  const lines = [
    isFounding &&
      store.keeper === undefined &&
      `made a new store in ${disks.map(({ folder }) => folder).join(', ')}`,
    ...store.lines,
    ...disks.map((disk) => !isFounding && absenceLine(disk)),
    ...disks.map(
      ({ path, hasMinio }) =>
        hasMinio &&
        !store.besideMinio &&
        `warning: ${path} has files of a MinIO that this store was not made beside; they are left alone, and are not served`,
    ),
    certificates.folders.length === 0
      ? 'there is no certificate, so clients and the console use plain HTTP; for HTTPS, put public.crt and private.key into the folder of --certs-dir'
      : `clients use HTTPS with the certificates in ${certificates.folders.join(', ')}`,
    passwords.unreadable !== undefined &&
      `warning: ${passwords.unreadable}. Until then, the root key stays garbled as in earlier releases; the next start after that seals the store again`,
    passwords.isWellKnown &&
      `warning: ${knownPasswordWarning({ isPublic: passwords.allowsWellKnown.inPublic })}`,
    secrets.isResealed && "the store's secrets are now sealed under the new password",
    passwords.old !== undefined && 'the old password is no longer needed; remove its variable',
  ].filter((line) => line !== false);
  if (madeKey === undefined) return lines;
  const key = isFounding
    ? [
        'no password was given, so s3d has made this key, which is shown only now:',
        `  access key: ${madeKey.user}`,
        `  secret key: ${madeKey.password}`,
      ]
    : ["the key is the one that the first start made; 's3d env' prints it"];
  return [
    ...lines,
    ...key,
    'whoever has a disk can read that key; MINIO_ROOT_USER and MINIO_ROOT_PASSWORD replace it, and seal the secrets',
  ];
}

function absenceLine({ path, state, reason }: PreparedStore['disks'][number]): string | false {
  const replace = `s3d disk replace ${shellQuote(path)}`;
  if (state === 'empty')
    return `warning: ${path} is empty; mount its disk, or if it is a new one, run: ${replace}`;
  const advice = `mount the right disk there, or mount an empty one and run: ${replace}`;
  if (state === 'unmounted') return `warning: ${path} is not mounted (${reason}); ${advice}`;
  return state === 'foreign' && `warning: ${path} belongs to another store, and is left as it is; ${advice}`;
}

function say(line: string): void {
  print(visibleText(line));
}

function print(text: string): void {
  process.stdout.write(text.endsWith('\n') ? text : `${text}\n`);
}
