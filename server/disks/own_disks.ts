import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import { isolateDisks } from '../../base/level/threads/disk_threads.ts';
import { abortable, withTimeout } from '../../base/async/waiting.ts';
import type { Config } from '../config/config.ts';
import { hasSeeds } from '../config/discovery.ts';
import { chooseRoles, type DbConfig, type NodeConfig, type Roles } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { directoriesOf, diskFolder, nameOf, type DataDirectory } from './directories.ts';
import { hangMs, tickMs } from './disk_watch.ts';
import { InService } from './in_service.ts';
import { ownProbe } from './own_probe.ts';
import { noMark, probe } from './probe.ts';
import { Supervisor, type Session } from './supervisor.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { checkConsistency } from '../config/consistency.ts';
import { readDiskEntries, withDiskEntries, type DiskEntry } from '../config/disks_file.ts';
import { layoutOf, useLayout } from '../process/layout.ts';
import { saveDiskEntries } from './save_entries.ts';
import { SwappedDisks, withOwnMounts } from './swapped_disks.ts';
import { loadClusterSecret } from '../certificates/cluster_secret.ts';

/** Context of a shard node or replica. Its `shutdown` and `fatal` concern only the node or replica. */
export interface DiskContext extends ProcessContext, Pick<Session, 'isNew' | 'reportOpening'> {
  /** Aborts when the directory goes out of service, with the failure, or when the process stops. */
  readonly signal: AbortSignal;
  /** Whether the process ends if this directory fails. */
  readonly isEssential: boolean;
}

interface MemberOf {
  readonly node: NodeConfig;
  readonly db: DbConfig;
}

interface Supervised {
  readonly isEssential: boolean;
  readonly started: Promise<void>;
}

interface RunningRole {
  readonly parts: Pick<InService<unknown>, 'ids'>;
  readonly supervise: (directory: DataDirectory, options: { readonly isLate: boolean }) => Supervised;
}

/** Shard nodes or replicas to run. */
interface Members<Role extends keyof MemberOf, Part> {
  readonly role: Role;
  /** The nodes or replicas to open at the start. Later ones come from the disks file. */
  readonly members: readonly MemberOf[Role][];
  readonly open: (context: DiskContext, member: MemberOf[Role]) => Promise<Part>;
}

/** Time for which the start waits to learn whether a directory has its mark. */
const markMs = 3000;
/** Interval at which the disks file is read, because another process may share it. */
const followMs = 2000;
/** Time after which the listeners open without the shard nodes that reads need, to report on a rebuild that takes hours. */
const neededNodesMs = 300_000;
const sharedLibrary =
  'LevelDB could not be loaded once for each disk, so a disk that hangs can stall the writes of others; set TMPDIR to a folder from which programs may be run';

/** The directories of this process's shard nodes and replicas. Each one goes out of service alone if its disk fails. */
export class OwnDisks {
  /** Differs for each start of a process. */
  readonly startId: string = randomUUID();
  #directories: readonly DataDirectory[];
  readonly #supervisors = new Map<
    DataDirectory,
    Pick<Supervisor<unknown>, 'problem' | 'error' | 'check' | 'close'>
  >();
  readonly #running = new Map<DataDirectory['role'], RunningRole>();
  /** The last change of the layout. They run one after another. */
  #changing: Promise<unknown> = Promise.resolve();
  #swapped: SwappedDisks | undefined;
  readonly #listeners: (() => void)[] = [];
  /** Called before each opening but the first. */
  beforeReopening: () => Promise<void> = () => Promise.resolve();

  private constructor(directories: readonly DataDirectory[]) {
    this.#directories = directories;
  }

  /**
   * Looks for the marks that the config requires. If a disk isn't mounted, its directory is an empty one on the system
   * disk, which repair would fill. Call this before anything is written: other files may belong on the same disk. For the
   * same reason, no directory is taken for a new one while a required mark is missing.
   * @throws UsageError with one line for each missing mark, unless the process has another disk and can do without these
   */
  static async check(config: Config, roles: Pick<Roles, 'nodes' | 'dbs'>): Promise<OwnDisks> {
    const directories = await withoutImpliedMarks(config, roles);
    if (!directories.some(({ requiresMark }) => requiresMark)) return new OwnDisks(directories);
    const found = await Promise.all(
      directories.map((one) =>
        withTimeout(probe(one, { write: false }), {
          ms: markMs,
          clock: patientForegroundClock,
          late: () => undefined,
        }),
      ),
    );
    const unmarked = directories.filter((_, at) => found[at] === noMark);
    const missing = unmarked.filter(({ requiresMark }) => requiresMark);
    if (missing.length === 0) return new OwnDisks(directories);
    const canStart =
      unmarked.length < directories.length &&
      !unmarked.some((one) => isOnlyReplica(one, config)) &&
      existsSync(config.cluster.secret_file);
    if (!canStart) throw new UsageError(missing.map(describeMissingMark).join('\n'), { kind: 'unavailable' });
    return new OwnDisks(directories.map((one) => ({ ...one, requiresMark: true })));
  }

  /** Directories that are out of service. */
  get failed(): FailedDiskView[] {
    return [...this.#supervisors].flatMap(([{ role, id, host, path }, { problem }]) =>
      problem === undefined ? [] : [{ role, id, host, path, ...problem }],
    );
  }

  get directories(): readonly DataDirectory[] {
    return this.#directories;
  }

  /** Writes to all disks at once. Resolves with whether each has passed; one that hasn't goes out of service. */
  async check(): Promise<boolean> {
    return !(await Promise.all([...this.#supervisors.values()].map((one) => one.check()))).includes(false);
  }

  /** Registers a function that is called when `failed` or the disks file has changed. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Opens the shard nodes or the replicas in parallel, and keeps them in service. Resolves when each one serves or has
   * failed. If the process can serve without it, one that takes long is opened in the background.
   * @throws the error of one that the process can't do without
   */
  async run<Role extends keyof MemberOf, Part>(
    context: ProcessContext,
    { role, members, open }: Members<Role, Part>,
  ): Promise<InService<Part>> {
    const ids = members.map(({ id }) => id);
    this.#directories = this.#directories.filter((one) => one.role !== role || ids.includes(one.id));
    // A gateway can serve many requests without this process's disks, so none of them may block its thread.
    if (context.roles.gateway) isolateLevel(context.logger);
    const parts = new InService<Part>(ids, context);
    const failure = Promise.withResolvers<never>();
    let fatal: (error: Error) => void = failure.reject;
    const supervise = (directory: DataDirectory, { isLate }: { readonly isLate: boolean }): Supervised => {
      const member = membersOf(context.roles)[role].find(({ id }) => id === directory.id);
      if (member === undefined) throw new Error(`${nameOf(directory)} does not belong to this process`);
      const isAlone = (): boolean =>
        this.#directories.length === 1 || isOnlyReplica(directory, context.config);
      const wasAlone = !isLate && isAlone();
      // Disks and replicas that are added later make this one dispensable.
      const isEssential = (): boolean => wasAlone && isAlone();
      const supervisor: Supervisor<Part> = new Supervisor({
        directory,
        isEssential,
        isLate,
        isAsleep: () => context.diskSleep?.isAsleep === true,
        open: async (session) => {
          if (supervisor.error !== undefined) await this.beforeReopening();
          return open(diskContext(context, { session, isEssential: isEssential() }), member);
        },
        enter: (part) => parts.enter(member.id, part),
        onChange: () => this.#changed(fatal),
        fatal: (error) => fatal(error),
        logger: context.logger,
        probe: ownProbe({
          stranger: () => this.#swappedOf(context).stranger(directory, context.roles),
          isEssential,
        }),
      });
      this.#supervisors.set(directory, supervisor);
      return { isEssential: wasAlone, started: supervisor.start() };
    };
    this.#running.set(role, { parts, supervise });
    // Directories that come later are closed beside those of the start, after all that uses them.
    context.shutdown.add(`added ${role} directories`, async () => {
      const left = [...this.#supervisors].filter(([one]) => one.role === role);
      await Promise.all(left.map(([, supervisor]) => supervisor.close()));
    });
    const starts = this.#directories.flatMap((directory) => {
      if (directory.role !== role) return [];
      const supervised = supervise(directory, { isLate: false });
      context.shutdown.add(`${role} ${directory.id}`, async () => this.#supervisors.get(directory)?.close());
      return [supervised];
    });
    const all = Promise.all(starts.map(({ started }) => started));
    const essential = Promise.all(starts.filter((one) => one.isEssential).map(({ started }) => started));
    const needed = essential.then(() =>
      role === 'node'
        ? withTimeout(this.untilReadable(context), { ms: neededNodesMs, late: () => undefined })
        : undefined,
    );
    await Promise.race([failure.promise, needed.then(() => this.#waitFor(all))]);
    const errors = this.#directories.map((one) => this.#supervisors.get(one)?.error);
    if (errors[0] !== undefined && !errors.includes(undefined)) throw errors[0];
    fatal = context.fatal;
    return parts;
  }

  /**
   * Saves entries in the disks file, and follows it. Resolves when what has left is closed and what is new is being opened.
   * A new directory must have its mark.
   */
  async place(context: ProcessContext, entries: readonly DiskEntry[]): Promise<void> {
    // This throws for a change after which the process couldn't start again.
    chooseRoles(context.flags, withDiskEntries(context.config, entries));
    await saveDiskEntries(context.config, entries);
    await this.#refresh(context);
  }

  /** Follows changes that other processes make to the disks file, until this one stops. */
  followFile(context: ProcessContext): void {
    if (this.#directories.length === 0) return;
    const loop = new WorkLoop({
      name: 'the watch of the disks file',
      turn: () => this.#refresh(context).then(() => followMs),
      failed: (error) => {
        context.logger.error({ err: error }, 'could not follow the disks file; the disks stay as they are');
        return 15 * followMs;
      },
    });
    context.shutdown.add('watch of the disks file', () => loop.close());
    loop.start();
  }

  /** Follows disks that are mounted at each other's paths, until this process stops. The start may wait for them. */
  followMounts(context: ProcessContext): void {
    if (this.#directories.length === 0) return;
    const { roles, logger, shutdown } = context;
    const loop = new WorkLoop({
      name: 'the watch of the mounts',
      turn: async () => {
        const failed = this.failed.filter(({ state }) => state !== 'opening');
        const moves = await this.#swappedOf(context).moves(roles, failed);
        if (moves.length === 0) return tickMs;
        await this.place(context, moves);
        logMoves(moves, logger);
        return tickMs;
      },
      failed: (error) => {
        logger.error(
          { err: error },
          "could not follow disks that are mounted at each other's paths; will retry",
        );
        return 15 * followMs;
      },
    });
    shutdown.add('watch of the mounts', () => loop.close());
    loop.start();
  }

  #swappedOf({ config, identity }: ProcessContext): SwappedDisks {
    return (this.#swapped ??= new SwappedDisks(config, identity.clusterId));
  }

  #refresh(context: ProcessContext): Promise<void> {
    const change = this.#changing.then(() => this.#useFile(context));
    this.#changing = Promise.allSettled([change]);
    return change;
  }

  async #useFile(context: ProcessContext): Promise<void> {
    const { flags, settings, threads, shutdown } = context;
    const config = withDiskEntries(context.config, await readDiskEntries(context.config));
    if (isDeepStrictEqual([config.nodes, config.db], [context.config.nodes, context.config.db])) return;
    checkConsistency(config);
    const layout = layoutOf({ config, roles: chooseRoles(flags, config) });
    const wanted = directoriesOf(layout.roles);
    const added = without(wanted, directoriesOf(context.roles));
    const gone = without(this.#directories, wanted);
    // A replica that moves keeps its ports, so the old one is closed first.
    await Promise.all(gone.map((directory) => this.#letGo(directory, context)));
    this.#directories = [...without(this.#directories, gone), ...added];
    for (const [role, { parts }] of this.#running)
      parts.ids = this.#directories.filter((one) => one.role === role).map(({ id }) => id);
    useLayout(context, layout);
    // The other threads get the layout with the settings, which is before they are told to open anything.
    settings.use({ ...settings.current, ...layout.members });
    if (shutdown.drained.aborted) return;
    for (const directory of added) this.#running.get(directory.role)?.supervise(directory, { isLate: true });
    this.#changed(context.fatal);
    await threads?.haveSettings();
  }

  async #letGo(directory: DataDirectory, { logger }: ProcessContext): Promise<void> {
    const fields = { [directory.role]: directory.id, path: directory.path };
    try {
      await this.#supervisors.get(directory)?.close();
      logger.info(fields, `${nameOf(directory)} no longer uses this directory`);
    } catch (error) {
      logger.warn(
        { ...fields, err: error },
        'a directory did not close cleanly; restart s3d if its disk stays busy',
      );
    }
    this.#supervisors.delete(directory);
  }

  /**
   * Waits while reads would fail for nodes that are being opened. A disk that hangs soon stops being one of those.
   * @param onWait called first, if there is something to wait for
   */
  async untilReadable({ config, roles, shutdown }: ProcessContext, onWait?: () => void): Promise<void> {
    const parity = Math.min(...[config.rs, ...config.storage_classes].map((code) => code.parity));
    const canGoOn = (): boolean => {
      const absent = this.failed.filter(({ role }) => role === 'node');
      const opening = absent.filter(({ state }) => state === 'opening').length;
      // The other hosts of a cluster may be starting too, so one host can't count on the whole parity.
      return roles.isWholeStore ? opening === 0 || absent.length <= parity : opening <= 1;
    };
    if (canGoOn()) return;
    onWait?.();
    const readable = new Promise<void>((resolve) => {
      this.onChange(() => {
        if (canGoOn()) resolve();
      });
    });
    await abortable(shutdown.drained, () => readable);
  }

  /** Waits for the openings: as long as nothing is in service, and then for a limited time. */
  async #waitFor(openings: Promise<unknown>): Promise<void> {
    const opened = openings.then(() => true);
    for (let isLast = false; !isLast;) {
      isLast = [...this.#supervisors.values()].some(({ problem }) => problem === undefined);
      const limit = isLast ? { ms: hangMs, clock: patientForegroundClock } : { ms: 100 };
      if (await withTimeout(opened, { ...limit, late: () => false })) return;
    }
  }

  #changed(fatal: (error: Error) => void): void {
    for (const listener of this.#listeners) listener();
    const all = this.#directories.map((one) => this.#supervisors.get(one));
    // All of them may be on one disk, which is then the process's only one.
    const error = all.every((one) => one?.problem?.state === 'missing') ? all[0]?.error : undefined;
    if (error !== undefined) fatal(error);
  }
}

/**
 * A config without `require_mark` starts empty replicas for a restore, each in a process without shard nodes. One that has
 * moved needs no mark either then, if the shard node beside it shows that its disk is mounted.
 */
async function withoutImpliedMarks(
  config: Config,
  roles: Pick<Roles, 'nodes' | 'dbs'>,
): Promise<DataDirectory[]> {
  const nodes = directoriesOf({ nodes: config.nodes, dbs: [] });
  const limit = { ms: markMs, clock: patientForegroundClock, late: () => noMark };
  return Promise.all(
    directoriesOf(roles).map(async (one) => {
      const isImplied =
        roles.nodes.length === 0 && roles.dbs.some((db) => db.id === one.id && db.mark_is_implied);
      const beside = nodes.find(
        ({ host, path }) => host === one.host && diskFolder(path) === dirname(one.path),
      );
      if (!isImplied || beside === undefined) return one;
      const found = await withTimeout(probe(beside, { write: false }), limit);
      return { ...one, requiresMark: !('volume' in found) };
    }),
  );
}

/** Records where the disks are mounted, before any is opened. Returns the entries that this has changed. */
export async function placeSwappedDisks(config: Config, roles: Roles): Promise<DiskEntry[]> {
  const { secret_file: secretFile } = config.cluster;
  const members = await withOwnMounts(config, roles);
  if (directoriesOf(members).filter((one) => one.requiresMark).length < 2 || !existsSync(secretFile))
    return [];
  const moves = await new SwappedDisks(config, (await loadClusterSecret(secretFile)).clusterId).moves(
    members,
  );
  if (moves.length > 0) await saveDiskEntries(config, moves);
  return moves;
}

export function logMoves(moves: readonly DiskEntry[], logger: ProcessContext['logger']): void {
  for (const { role, id, path } of moves)
    logger.info(
      { [role]: id, path },
      `disks are mounted at each other's paths, so ${nameOf({ role, id })} has a new one`,
    );
}

function membersOf({ nodes, dbs }: Roles): { readonly [Role in keyof MemberOf]: readonly MemberOf[Role][] } {
  return { node: nodes, db: dbs };
}

function without(all: readonly DataDirectory[], others: readonly DataDirectory[]): DataDirectory[] {
  return all.filter((a) => !others.some((b) => a.role === b.role && a.id === b.id && a.path === b.path));
}

/** Keeps LevelDB from blocking this thread when a disk hangs. */
export function isolateLevel(logger: ProcessContext['logger']): void {
  isolateDisks({ onSharedLibrary: (reason) => logger.warn({ reason }, sharedLibrary) });
}

export function diskContext(
  context: ProcessContext,
  {
    session: { fail, ...session },
    isEssential,
  }: { readonly session: Session; readonly isEssential: boolean },
): DiskContext {
  const onReload: ProcessContext['onReload'] = (name, reload) =>
    context.onReload(name, async () => (session.signal.aborted ? undefined : reload()));
  return { ...context, ...session, fatal: fail, onReload, isEssential };
}

/** Returns whether the directory has the only copy of the metadata, without which nothing can be served. */
export function isOnlyReplica({ role, id }: Pick<DataDirectory, 'role' | 'id'>, config: Config): boolean {
  return (
    role === 'db' && !hasSeeds(config) && config.db.every((db) => db.id === id || db.read_replica === true)
  );
}

function describeMissingMark({ role, id, path }: DataDirectory): string {
  return role === 'node'
    ? `${path} has no mark, and require_mark of [[nodes]] id ${id} asks for one; mount the node's disk, or mark a new disk with 's3d format -node ${id}'`
    : `${path} has no mark, and require_mark of [[db]] id ${id} asks for one; mount the database's disk, or mark a new disk with 's3d disk replace ${path}'`;
}
