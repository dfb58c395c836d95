import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import type { FailedDiskView } from '../../admin/cluster/cluster_view.ts';
import { isolateDisks } from '../../base/level/threads/disk_threads.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import type { Config } from '../config/config.ts';
import { hasSeeds } from '../config/discovery.ts';
import type { Roles } from '../config/roles.ts';
import { UsageError } from '../errors.ts';
import type { ProcessContext } from '../process/context.ts';
import { directoriesOf, type DataDirectory } from './directories.ts';
import { hangMs } from './disk_watch.ts';
import { InService } from './in_service.ts';
import { noMark, probe } from './probe.ts';
import { Supervisor, type Session } from './supervisor.ts';
import { patientForegroundClock } from '../../base/time/patient_clock.ts';

/** Context of a shard node or replica. Its `shutdown` and `fatal` concern only the node or replica. */
export interface DiskContext extends ProcessContext, Pick<Session, 'isNew' | 'reportOpening'> {
  /** Aborts when the directory goes out of service, with the failure, or when the process stops. */
  readonly signal: AbortSignal;
  /** Whether the process ends if this directory fails. */
  readonly isEssential: boolean;
}

/** Shard nodes or replicas to run. */
interface Members<Member, Part> {
  readonly role: DataDirectory['role'];
  readonly members: readonly Member[];
  readonly open: (context: DiskContext, member: Member) => Promise<Part>;
}

/** Time for which the start waits to learn whether a directory has its mark. */
const markMs = 3000;
const sharedLibrary =
  'LevelDB could not be loaded once for each disk, so a disk that hangs can stall the writes of others; set TMPDIR to a folder from which programs may be run';

/** The directories of this process's shard nodes and replicas. Each one goes out of service alone if its disk fails. */
export class OwnDisks {
  /** Differs for each start of a process. */
  readonly startId: string = randomUUID();
  #directories: readonly DataDirectory[];
  readonly #supervisors = new Map<DataDirectory, Pick<Supervisor<unknown>, 'problem' | 'error'>>();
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
    const directories = directoriesOf(roles);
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

  /** Registers a function that is called when `failed` has changed. */
  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Opens the shard nodes or the replicas in parallel, and keeps them in service. Resolves when each one serves or has
   * failed. If the process has something else to serve, one that takes long is opened in the background.
   * @throws the error of one that the process can't do without
   */
  async run<Member extends { readonly id: number }, Part>(
    context: ProcessContext,
    { role, members, open }: Members<Member, Part>,
  ): Promise<InService<Part>> {
    const ids = members.map(({ id }) => id);
    this.#directories = this.#directories.filter((one) => one.role !== role || ids.includes(one.id));
    // A gateway can serve many requests without this process's disks, so none of them may block its thread.
    if (context.roles.gateway) isolateLevel(context.logger);
    const parts = new InService<Part>(ids, context);
    const failure = Promise.withResolvers<never>();
    let fatal: (error: Error) => void = failure.reject;
    const starts = this.#directories.flatMap((directory) => {
      const member = members.find(({ id }) => directory.role === role && id === directory.id);
      if (member === undefined) return [];
      const isEssential = this.#directories.length === 1 || isOnlyReplica(directory, context.config);
      const supervisor: Supervisor<Part> = new Supervisor({
        directory,
        isEssential,
        open: async (session) => {
          if (supervisor.error !== undefined) await this.beforeReopening();
          return open(diskContext(context, { session, isEssential }), member);
        },
        enter: (part) => parts.enter(member.id, part),
        onChange: () => this.#changed(fatal),
        fatal: (error) => fatal(error),
        logger: context.logger,
      });
      this.#supervisors.set(directory, supervisor);
      context.shutdown.add(`${role} ${member.id}`, () => supervisor.close());
      return [{ isEssential, started: supervisor.start() }];
    });
    const all = Promise.all(starts.map(({ started }) => started));
    const essential = Promise.all(starts.filter((one) => one.isEssential).map(({ started }) => started));
    await Promise.race([failure.promise, essential.then(() => this.#waitFor(all))]);
    const errors = this.#directories.map((one) => this.#supervisors.get(one)?.error);
    if (errors[0] !== undefined && !errors.includes(undefined)) throw errors[0];
    fatal = context.fatal;
    return parts;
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
export function isOnlyReplica({ role, id }: DataDirectory, config: Config): boolean {
  return (
    role === 'db' && !hasSeeds(config) && config.db.every((db) => db.id === id || db.read_replica === true)
  );
}

function describeMissingMark({ role, id, path }: DataDirectory): string {
  return role === 'node'
    ? `${path} has no mark, and require_mark of [[nodes]] id ${id} asks for one; mount the node's disk, or mark a new disk with 's3d format -node ${id}'`
    : `${path} has no mark, and require_mark of [[db]] id ${id} asks for one; mount the database's disk, or mark a new disk with 's3d disk replace ${path}'`;
}
