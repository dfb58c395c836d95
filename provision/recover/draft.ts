import { createReadStream } from 'node:fs';
import { appendFile, copyFile, rm, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { builtInKey } from '../../backend/content/encryption/built_in_key.ts';
import { KeyringError } from '../../backend/content/encryption/errors.ts';
import { keyRowPrefix, neededKeyOf } from '../../backend/content/encryption/key_register.ts';
import { readKeyring } from '../../backend/content/encryption/key_source.ts';
import { Keyring } from '../../backend/content/encryption/keyring.ts';
import { placeInVault } from '../../backend/content/encryption/vault_keys.ts';
import { epochPrefix } from '../../backend/distributed/epochs.ts';
import { decodeMembers, membersKey } from '../../backend/distributed/members/members.ts';
import { findFreedSince, readMove, type Move } from '../../backend/migration/disks/before_freeing.ts';
import { diskArchiveRow } from '../../backend/state/archive_rows.ts';
import { leftBehindRow } from '../../backend/state/left_behind.ts';
import { pointTimeMs } from '../../backend/state/lineage.ts';
import { deleteRow, putRow, scanPages } from '../../backend/state/state_rows.ts';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { counted } from '../../base/text/counted.ts';
import { replayInto } from '../../s3db/backup/archive/replay.ts';
import { loadBackup, loadReplica, writeOffline } from '../../s3db/cluster/offline_state.ts';
import { StateMachine } from '../../s3db/state/state_machine.ts';
import { givenUpNodesRow } from '../../server/cluster/old_state/halves.ts';
import { decodeValues, valuesRow } from '../../server/config/stored_values.ts';
import { UsageError } from '../../server/errors.ts';
import { keySource } from '../../server/gateway/encryption.ts';
import { recordOf } from '../database/backup.ts';
import { checkContent, type ContentCounts, type Rows, type Unreadable } from './check_content.ts';
import { workSuffix } from './find_disks.ts';
import { followUpOf, isMigrating } from './follow_up.ts';
import type { Host, SurvivingNode } from './host.ts';
import { warningsOfMarks } from './marks.ts';
import type { RecoverOptions } from './options.ts';
import { hasServed, originOf, originRows, readMarks } from './origin.ts';
import { databaseOf, type Choice, type Source } from './source.ts';
import { filesNode } from '../../backend/files_node.ts';
import { localFiles } from '../../server/shard_host/former_files.ts';
import { minioPaths } from '../../server/config/minio_disks.ts';

/** The chosen metadata in a temporary folder, checked against the shards. */
export interface Draft {
  readonly state: StateMachine;
  readonly counts: Readonly<ContentCounts>;
  /** `unchecked`: nothing is known to be unreadable, but some content lies at a remote. */
  readonly content: 'whole' | 'unchecked' | 'unreadable';
  /** The first of the versions that can't be read. */
  readonly unreadable: readonly Unreadable[];
  /** The result of the check, for the operator. The lines have names that clients have chosen. */
  readonly lines: readonly string[];
  readonly warnings: readonly string[];
  /** `warnings` lacks those about freed files of MinIO, which `withFreedFiles` adds on each host. */
  readonly move: Move;
  /** The operator's steps once s3d runs. */
  readonly steps: readonly string[];
  /** Writes all versions that can't be read to a file in `base_path`, and returns its path. Null if there are none. */
  saveUnreadable(): Promise<string | null>;
  /** Removes the folder. */
  close(): Promise<void>;
}

/** The result of a draft's check. It is plain JSON. */
export type Checked = Omit<Draft, 'state' | 'saveUnreadable' | 'close'>;

interface DraftInputs {
  readonly host: Host;
  readonly nodes: readonly SurvivingNode[];
  readonly choice: Choice;
  /** The nodes of all hosts whose disks were removed. */
  readonly released: readonly number[];
}

export const maxShown = 20;
const progressRows = 200_000;

/** Loads the chosen source, which must be on this host if it is a replica, and checks it. */
export async function buildDraft(options: RecoverOptions, inputs: DraftInputs): Promise<Draft> {
  const { host, nodes, choice, released } = inputs;
  const isNew = choice.keeps.length === 0;
  const folder = await makeWorkFolder(options.workFolder, host);
  const list = join(folder, 'unreadable.jsonl');
  const state = await StateMachine.open(folder);
  const close = (): Promise<void> => state.close().finally(() => rm(folder, { recursive: true }));
  try {
    options.reporter.progress('loading the metadata');
    await load(state, choice.source);
    await resetArchiveReport(state);
    await endEpochs(state);
    await giveUpMissing(state, inputs);
    const changes = isNew ? await keepArchiveOn(state, inputs) : [];
    const { keyring, warnings } = await openKeyring(host);
    warnings.push(...(await warningsOfKeys(state, keyring)));
    const unreadable: Unreadable[] = [];
    let rows = 0;
    const withFiles = host.found.nodes.find(({ stamp }) => stamp.nodeId === filesNode);
    const move = await readMove(state);
    const freed = await findFreedSince(move, {
      paths: minioPaths(host.config),
      isCluster: host.name !== undefined,
    });
    const counts = await checkContent(state, {
      freed,
      nodes,
      files: withFiles && localFiles(withFiles),
      keyring,
      readsShards: options.readsShards,
      onUnreadable: async (versions) => {
        unreadable.push(...versions.slice(0, maxShown - unreadable.length));
        await appendFile(list, versions.map((one) => `${JSON.stringify(one)}\n`).join(''), { mode: 0o600 });
      },
      onProgress: (more) => {
        rows += more;
        options.reporter.progress(
          `checking the objects${rows < progressRows ? '' : `: ${rows - (rows % progressRows)} rows`}`,
        );
      },
    });
    const [origin, marks] = [originOf(await state.getMany(originRows)), await readMarks(nodes)];
    warnings.push(...warningsOfMarks(origin, marks, choice));
    if (marks.length > 0 && !hasServed(origin, marks)) warnings.push(...judgeBackup(choice.source, counts));
    // A majority goes on without the draft's corrections.
    if (!isNew && counts.moved > 0)
      warnings.push('some objects can be read only when repair has found their shards on other disks');
    const followUp = isNew
      ? await followUpOf(state, { released, wanted: options.wanted })
      : { warnings: [], steps: [], operations: [] };
    if (followUp.operations.length > 0) await writeOffline(state, followUp.operations);
    const lacksRows = await isMigrating(state, { move, freed });
    const hasUnchecked = counts.remote > 0 || lacksRows;
    const saveUnreadable = async (): Promise<string | null> => {
      if (counts.unreadable === 0) return null;
      const file = join(host.config.base_path, `unreadable-${Date.now()}.jsonl`);
      await copyFile(list, file);
      return file;
    };
    return {
      state,
      counts,
      unreadable,
      content: counts.unreadable > 0 ? 'unreadable' : hasUnchecked ? 'unchecked' : 'whole',
      lines: [
        ...changes,
        ...describeCheck(counts, {
          shown: unreadable,
          hasUnchecked,
          isMigrating: lacksRows,
          parts: 'shards',
        }),
      ],
      warnings: [...warnings, ...followUp.warnings],
      move,
      steps: followUp.steps,
      saveUnreadable,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Adds the warnings about files of MinIO that the draft needs. A host sees only its own disks, so each does this itself. */
export async function withFreedFiles(checked: Checked, { config }: Host): Promise<Checked> {
  const { warnings } = await findFreedSince(checked.move, { paths: minioPaths(config) });
  return {
    ...checked,
    content: checked.content === 'whole' && warnings.length > 0 ? 'unchecked' : checked.content,
    warnings: [...checked.warnings, ...warnings],
  };
}

/** Makes an empty folder on the disk with the most room. The temporary folder of a system is often small, or in memory. */
async function makeWorkFolder(
  given: string | undefined,
  { found, config, clusterId }: Host,
): Promise<string> {
  const places =
    found.nodes.length > 0
      ? found.nodes.map(({ path }) => path)
      : found.replicas.map(({ path }) => dirname(path));
  const name = `${clusterId}.${workSuffix}`;
  let best = { place: config.base_path, freeBytes: -1 };
  for (const place of places) {
    await rm(join(place, name), { recursive: true, force: true });
    const { bavail, bsize } = await statfs(place);
    if (bavail * bsize > best.freeBytes) best = { place, freeBytes: bavail * bsize };
  }
  const folder = join(given ?? best.place, name);
  await rm(folder, { recursive: true, force: true });
  await makeDirectory(folder, 0o700);
  return folder;
}

async function load(state: StateMachine, source: Source): Promise<void> {
  if (source.kind === 'replica') return loadReplica(state, source.replica);
  if (source.kind === 'archive') return replayInto(state, source.archive);
  await loadBackup(state, createReadStream(source.file, { highWaterMark: 1024 * 1024 }));
  // A backup doesn't contain its own record, which keeps its content in case that it is needed once more.
  await writeOffline(state, await recordOf(state, source.backup));
}

/** The report is about the old database. With it, `health` would call the new one archived before it is. */
async function resetArchiveReport(state: StateMachine): Promise<void> {
  const report = await diskArchiveRow.read(state);
  if (report === undefined) return;
  await writeOffline(state, [diskArchiveRow.put({ ...report, state: 'starting', index: 0, untilMs: 0 })]);
}

/** A state from before the archive was turned on would turn it off. Returns a line for the operator if it prevents that. */
async function keepArchiveOn(state: StateMachine, { host, choice }: DraftInputs): Promise<string[]> {
  const values = decodeValues(await state.get(valuesRow.table, valuesRow.key));
  const stored = values['archive.disks'];
  // The archiver may write one more file after the command that turns it off.
  const wasJustTurnedOff = stored === false && choice.archives !== undefined;
  if (!choice.isArchivedLater || wasJustTurnedOff || (stored ?? host.config.archive.disks) === true)
    return [];
  const value = Buffer.from(JSON.stringify({ ...values, 'archive.disks': true }));
  await writeOffline(state, [putRow(valuesRow.key, value)]);
  return ['The archive on the disks stays on, although it was off in this state.'];
}

/** Whoever recovers with some of the disks has decided to go on without the others, but not without changes that those take later. */
async function giveUpMissing(state: StateMachine, { nodes, choice }: DraftInputs): Promise<void> {
  const row = await state.get('state', membersKey);
  const ids = (row === undefined ? [] : decodeMembers(row).members).map(({ id }) => id);
  const missing = ids.filter((id) => !nodes.some((node) => node.id === id));
  if (missing.length === 0) return writeOffline(state, [givenUpNodesRow.delete(), leftBehindRow.delete()]);
  const earlier = await leftBehindRow.read(state);
  // The clock of a new machine may be behind.
  const markedMs = (await readMarks(nodes)).map(({ point }) => pointTimeMs(point));
  const parting =
    earlier?.nodes.some((id) => missing.includes(id)) === true
      ? earlier
      : {
          atMs: Math.ceil(Math.max(Date.now(), choice.endMs, ...markedMs)),
          database: databaseOf(choice.source),
        };
  await writeOffline(state, [
    givenUpNodesRow.put({ nodes: missing }),
    leftBehindRow.put({ ...parting, nodes: missing }),
  ]);
}

/** No upload outlives a recovery. Until their epochs had expired, no disk could be removed. */
async function endEpochs(state: StateMachine): Promise<void> {
  for await (const { items } of scanPages(state, { table: 'state', prefix: epochPrefix, limit: 1000 })) {
    if (items.length > 0)
      await writeOffline(
        state,
        items.map(({ key }) => deleteRow(key)),
      );
  }
}

export async function openKeyring({
  config,
  secret,
}: Pick<Host, 'config' | 'secret'>): Promise<{ keyring: Keyring; warnings: string[] }> {
  const builtIn = builtInKey(secret);
  const source = keySource(config);
  try {
    const keyring =
      source === undefined ? Keyring.ofBuiltIn(builtIn) : (await readKeyring(source)).withBuiltIn(builtIn);
    return { keyring, warnings: [] };
  } catch (error) {
    if (!(error instanceof KeyringError)) throw error;
    return {
      keyring: Keyring.ofBuiltIn(builtIn),
      warnings: [`s3d won't start without its encryption keys: ${error.message}`],
    };
  }
}

/** A state from before a rotation needs the retired key, even if none of its objects is under it. */
export async function warningsOfKeys(state: Rows, keyring: Keyring): Promise<string[]> {
  const missing = new Set<string>();
  const inVault = new Set<string>();
  for await (const { items } of scanPages(state, { table: 'state', prefix: keyRowPrefix, limit: 1000 })) {
    for (const needed of items.flatMap(({ key, value }) => neededKeyOf(key, value) ?? [])) {
      if (!keyring.has(needed)) missing.add(needed.id);
      const place = placeInVault(needed);
      if (place !== undefined) inVault.add(`version ${place.version} of '${place.key}'`);
    }
  }
  const warnings = [...missing].map(
    (id) => `s3d won't start until you put back the encryption key '${id}' that this state was written with`,
  );
  if (inVault.size === 0) return warnings;
  return [
    ...warnings,
    `Vault was not asked whether it has the keys that this state needs: ${[...inVault].join(', ')}. After the start, 's3d admin health' says so`,
  ];
}

/**
 * A backup doesn't name its store, so if the disks don't know its lineage, only its shards can tell.
 * @throws UsageError if they speak against it
 */
function judgeBackup(source: Source, counts: ContentCounts): string[] {
  if (source.kind !== 'backup' || counts.found > 0) return [];
  if (counts.sharded === 0)
    return [`nothing on the disks confirms that ${source.file} is a backup of this store`];
  throw new UsageError(
    `${source.file} seems to be a backup of another store: none of its shards is on these disks`,
    { kind: 'refused' },
  );
}

export function describeCheck(
  { versions, unreadable }: Pick<ContentCounts, 'versions' | 'unreadable'>,
  found: {
    readonly shown: readonly Unreadable[];
    readonly hasUnchecked: boolean;
    readonly isMigrating: boolean;
    readonly parts: 'shards' | 'files';
  },
): string[] {
  const { shown, hasUnchecked, parts } = found;
  return [
    `Checked ${counted(versions, 'object version')}: ${unreadable === 0 ? `none lacks ${parts} or keys that it needs.` : `${unreadable} can't be read.`}`,
    ...shown.map(
      ({ bucket, key, version_id: id, reason }) =>
        `  ${bucket}/${key}${id === 'null' ? '' : ` (version ${id})`}: ${reason}`,
    ),
    ...(unreadable > shown.length ? [`  and ${unreadable - shown.length} more`] : []),
    ...(hasUnchecked ? ['Content in tiers and at the sources of migrations was not checked.'] : []),
    ...(found.isMigrating
      ? [
          'Objects that a migration had not reached are not counted, and are missing unless its source has them.',
        ]
      : []),
  ];
}
