import { given } from '../../base/given.ts';
import type { Batch } from '../../s3db/database.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import type { Owner } from '../backend.ts';
import { changeSettings, type LoadedBucket } from '../engine/bucket_settings.ts';
import { newBucket, noPairing, nothingThere, pairingOfNewBucket } from '../engine/buckets/buckets.ts';
import { versionedByPairAfter } from '../engine/buckets/pair_versioning.ts';
import { checkRouteToSource } from './route_to_source.ts';
import { checkTransitions } from '../engine/buckets/check_transitions.ts';
import { commit } from '../engine/commit.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { marksOfNewBucket } from '../engine/watches/marks.ts';
import { bucketUnchanged, findBucket, type ReadRow } from '../engine/read_bucket.ts';
import { bucketKey, currentKey, orderedPrefix } from '../engine/rows/row_keys.ts';
import { encodeBucket, type BucketRow } from '../engine/rows/bucket_row.ts';
import type { GlobalState } from '../state/global_state.ts';
import { decodeLifecycle, pairedRulesNote } from '../lifecycle/rules.ts';
import { unchanged } from '../state/state_rows.ts';
import { comparePage, type ComparedPage } from './cross_check.ts';
import { disksRemote } from '../remotes/remote.ts';
import { diskBuckets } from './disks/rows.ts';
import { notesInForce } from './notes.ts';
import { pacesOfRemotes, progressOf, type Progress } from './progress.ts';
import { migrationRows, ROWS, settingOf, storeMigration, type MigrationRow, type Problem } from './rows.ts';
import { isSameBucket } from './source.ts';
import {
  planStart,
  readPlace,
  refuseState,
  withoutIds,
  type StartPlace,
  type StartPlan,
  type StartRequest,
} from './start_plan.ts';

const rowsPerPage = 1000;

interface FinishOptions {
  /** Whether the lifecycle rules of the source take effect. Default: they are dropped. */
  readonly startsLifecycle?: boolean;
  /** Whether to give up the versions that the last verification has reported. */
  readonly acceptsProblems?: boolean;
}

export interface MigrationStatus
  extends
    Progress,
    Omit<
      MigrationRow,
      | 'id'
      | 'bucketId'
      | 'phase'
      | 'step'
      | 'cursor'
      | 'revision'
      | 'listed'
      | 'ahead'
      | 'pace'
      | 'sweep'
      | 'swept'
    > {
  readonly state: 'copying' | 'copied' | 'verifying' | 'verified' | 'different' | 'finished';
  readonly owner: Owner;
  /** Whether clients see lifecycle rules, which don't run before the finish. */
  readonly showsIdleRules: boolean;
}

interface Found {
  readonly migration: ReadRow<MigrationRow>;
  readonly bucket: ReadRow<LoadedBucket>;
}

type Change = Partial<Batch> & { readonly row: MigrationRow };

/**
 * Starts and steers migrations, from any gateway. The caller checks rights. Methods throw BackendError: NoSuchBucket if
 * the bucket has no migration, and InvalidBucketState if its state doesn't allow the call.
 */
export class MigrationControl {
  readonly #context: EngineContext;
  readonly #wake: () => void;

  constructor(context: EngineContext, wake: () => void) {
    this.#context = context;
    this.#wake = wake;
  }

  /** Throws what `start` would refuse with, and changes nothing. */
  check(request: StartRequest): Promise<StartPlan> {
    return planStart(this.#context, request);
  }

  /** Does the part of `check` that needs no settings. */
  async checkPlace(place: StartPlace): Promise<void> {
    await readPlace(this.#context, place);
  }

  /** Returns whether the bucket has a current object here. */
  async hasObjects(bucket: string): Promise<boolean> {
    const scan = { table: 'objects', prefix: currentKey(bucket, ''), limit: 1 } as const;
    return (await this.#context.state.scan(scan)).items.length > 0;
  }

  /** Creates the bucket, or takes an existing one. From then on, clients see the source's objects in it. */
  async start(request: StartRequest): Promise<MigrationStatus> {
    const context = this.#context;
    const { remote, bucket: name, owner, notes = [] } = request;
    const status = await commit(context, async (round) => {
      const { migration, bucket, onDisks, isContinued, settings, lifecycle } = await planStart(
        context,
        request,
      );
      const pairing = bucket === undefined ? await pairingOfNewBucket(context, name) : noPairing;
      const base = bucket?.row ?? {
        ...(await newBucket(context, { name, owner, region: context.region, public: false })),
        sendsDeletions: pairing.sendsDeletions,
      };
      const row: MigrationRow = {
        id: Buffer.from(context.randomBytes(8)).toString('hex'),
        remote,
        bucket: name,
        bucketId: base.id,
        phase: 'copy',
        step: 'reset',
        cursor: '',
        revision: 0,
        isPaused: false,
        startedMs: Math.floor(context.clock()),
        versions: 0,
        bytes: 0,
        checked: 0,
        problems: 0,
        error: undefined,
        lifecycle,
        notes,
        listed: undefined,
        ahead: undefined,
        pace: undefined,
        proof: undefined,
        left: undefined,
        sweep: undefined,
        swept: undefined,
      };
      const ofDisks = remote === disksRemote ? diskBuckets.at(name) : undefined;
      const marks = bucket === undefined ? await marksOfNewBucket(context, base, round) : undefined;
      const isVersionedByPair = versionedByPairAfter(base, pairing.settings, request.settings);
      const guard = { table: 'buckets', key: bucketKey(name) };
      const isEmpty = { table: 'versions', prefix: orderedPrefix(name, ''), empty: true, guard } as const;
      return {
        conditions: [
          migrationRows.at(name).unchanged(migration),
          ...(ofDisks === undefined ? [] : [ofDisks.unchanged(onDisks)]),
          ...(bucket === undefined ? await nothingThere(context, base) : [bucketUnchanged(bucket)]),
          ...(bucket === undefined || isContinued ? [] : [isEmpty]),
          ...(marks?.conditions ?? []),
          ...pairing.conditions,
        ],
        operations: [
          ...storeBucket({ ...base, hasForeignIds: true, isVersionedByPair }, [
            ...settings,
            ...pairing.settings,
            ...(marks === undefined ? [] : [marks.setting]),
            ['lifecycle', undefined],
            ['migration', settingOf(isContinued ? { ...row, isContinued } : row)],
          ]),
          ...(marks?.operations ?? []),
          ...pairing.operations,
          ...storeMigration(row),
          ...(ofDisks === undefined
            ? []
            : [ofDisks.put({ bucket: name, stage: 'started', reason: undefined, usedMs: undefined })]),
        ],
        result: this.#statusOf(row, base),
      };
    });
    this.#wake();
    return status;
  }

  /** Returns undefined if the bucket has no migration. A finished one stays as long as its bucket. */
  async status(bucket: string): Promise<MigrationStatus | undefined> {
    const found = await this.#find(bucket);
    return found && this.#statusOf(found.migration.row, found.bucket.row);
  }

  async list(): Promise<MigrationStatus[]> {
    const statuses: MigrationStatus[] = [];
    const rows = await readAll(this.#context.state);
    const paces = pacesOfRemotes(rows);
    for (const row of rows) {
      const bucket = await findBucket(this.#context, row.bucket);
      if (bucket !== undefined && belongsTo(row, bucket.row))
        statuses.push({ ...this.#statusOf(row, bucket.row), ...progressOf(row, paces.get(row.remote)) });
    }
    return statuses;
  }

  /** Returns a page of the problems of the last copy or verification, ordered by key. */
  async report(
    bucket: string,
    marker?: string,
  ): Promise<{ readonly problems: Problem[]; readonly next?: string }> {
    const { migration } = (await this.#find(bucket)) ?? refuseUnknown(bucket);
    if (migration.row.step === 'reset' && migration.row.problems === 0) return { problems: [] };
    const prefix = ROWS.problem(bucket).key;
    const startAfter = Buffer.concat([prefix, Buffer.from(marker ?? '', 'base64url')]);
    const { items, next } = await this.#context.state.scan({
      table: 'state',
      prefix,
      startAfter,
      limit: rowsPerPage,
    });
    return {
      problems: items.map(({ value }) => ROWS.problem(bucket).decode(value)),
      ...given({ next: next && Buffer.from(next.subarray(prefix.length)).toString('base64url') }),
    };
  }

  /**
   * Compares a page of the versions that have arrived with the source, also after the finish. It changes nothing.
   * @throws RemoteError
   */
  async compare(
    name: string,
    { marker, signal }: { readonly marker?: string | undefined; readonly signal?: AbortSignal } = {},
  ): Promise<ComparedPage> {
    const { migration, bucket } = (await this.#find(name)) ?? refuseUnknown(name);
    const source = await this.#context.remotes.bucket(migration.row, { isSource: true });
    // After a move, the old address often leads here.
    if (await isSameBucket(source, bucket.row))
      refuseState(`Remote ${migration.row.remote} leads to this store. Give it the address of the source.`);
    return comparePage(this.#context, { bucket: source, signal }, { bucket: name, marker });
  }

  pause(bucket: string): Promise<MigrationStatus> {
    return this.#change(bucket, (row) => ({ row: { ...row, isPaused: true } }));
  }

  resume(bucket: string): Promise<MigrationStatus> {
    return this.#change(bucket, (row) => ({ row: { ...row, isPaused: false } }));
  }

  /** Starts a verification unless one is running, and ends a pause. It reports what is missing, and copies it. */
  verify(bucket: string): Promise<MigrationStatus> {
    return this.#change(bucket, async (row, loaded) => {
      await checkRouteToSource(this.#context, loaded, { source: row.remote, isSetUp: true });
      if (row.step === 'done') return { row: { ...enter(row, 'verify'), checked: 0, problems: 0 } };
      if (row.phase === 'copy') refuseState(`Bucket ${bucket} is still being copied. Verify it afterwards.`);
      return { row: { ...row, isPaused: false } };
    });
  }

  /** Stops using the source. */
  finish(name: string, options: FinishOptions = {}): Promise<MigrationStatus> {
    return this.#change(name, async (row, bucket) => {
      if (row.phase !== 'verify' || row.step !== 'done') refuseState(`Bucket ${name} is not verified yet.`);
      if (row.problems > 0 && options.acceptsProblems !== true)
        refuseState(`Bucket ${name} differs from its source. Read the report, and verify it again.`);
      const newLinks = ROWS.newLinks(row).key;
      if (await this.#context.state.exists('state', newLinks))
        refuseState(`Clients have found new objects at the source of bucket ${name}. Verify it again.`);
      const lifecycle = options.startsLifecycle === true ? row.lifecycle : undefined;
      const own = bucket.settings.get('lifecycle');
      // A script that runs at each start has often added the source's rules again, with other IDs.
      const [missing] = own === undefined ? [] : withoutIds(lifecycle).difference(withoutIds(own));
      if (missing !== undefined)
        refuseState(
          `Bucket ${name} has lifecycle rules of its own, which lack some of the source's. ` +
            `Add those, beginning with ${missing}. ` +
            `Or drop the source's with 's3d admin migrate finish -bucket ${name} -lifecycle drop'.`,
        );
      return {
        row: finished(this.#context, row),
        conditions: [
          unchanged(newLinks, undefined),
          ...(await checkTransitions(this.#context, decodeLifecycle(lifecycle ?? '[]'))),
        ],
        operations: storeBucket(bucket, [
          ['migration', undefined],
          ['lifecycle', own ?? lifecycle],
        ]),
      };
    });
  }

  /** Gives up. The bucket keeps the versions whose bytes have arrived, and what clients wrote. */
  async cancel(name: string): Promise<void> {
    await this.#change(name, (row, bucket) => ({
      row: enter(row, 'cancelled'),
      operations: storeBucket(bucket, [['migration', undefined]]),
    }));
  }

  #statusOf(row: MigrationRow, { owner, settingPlaces }: BucketRow): MigrationStatus {
    const dialect = this.#context.dialect();
    const state = stateOf(row);
    const showsHeld = dialect.rulesOfMovingBucket && row.lifecycle !== undefined;
    // The other site has no rules, so a deletion there changes nothing that it could send.
    const mayMissDeletion =
      row.lifecycle !== undefined && settingPlaces.has('site') && !settingPlaces.has('lifecycle');
    return {
      ...row,
      ...progressOf(row),
      error: row.error,
      lifecycle: row.lifecycle,
      notes: [...notesInForce(row.notes, dialect), ...(mayMissDeletion ? [pairedRulesNote] : [])],
      showsIdleRules: state !== 'finished' && (showsHeld || settingPlaces.has('lifecycle')),
      owner,
      state,
    };
  }

  async #find(name: string): Promise<Found | undefined> {
    const migration = await migrationRows.at(name).find(this.#context.state);
    const bucket = await findBucket(this.#context, name);
    return migration && bucket && belongsTo(migration.row, bucket.row) ? { migration, bucket } : undefined;
  }

  async #change(
    name: string,
    change: (row: MigrationRow, bucket: LoadedBucket) => Change | Promise<Change>,
  ): Promise<MigrationStatus> {
    const status = await commit(this.#context, async () => {
      const { migration, bucket } = (await this.#find(name)) ?? refuseUnknown(name);
      if (migration.row.phase === 'finished') refuseState(`The migration of bucket ${name} is finished.`);
      const { row, conditions = [], operations = [] } = await change(migration.row, bucket.row);
      return {
        conditions: [bucketUnchanged(bucket), unchanged(migration.key, migration.bytes), ...conditions],
        operations: [...storeMigration(row), ...operations],
        // An operator must be able to stop a migration that has filled the disks.
        freesSpace: true,
        result: this.#statusOf(row, bucket.row),
      };
    });
    this.#wake();
    return status;
  }
}

/** Returns whether a clean verification has found all of the source's objects here, and no client has found more since. */
export async function hasAllArrived(state: GlobalState, bucket: BucketRow): Promise<boolean> {
  const row = await migrationRows.at(bucket.name).read(state);
  if (row === undefined || !belongsTo(row, bucket) || stateOf(row) !== 'verified') return false;
  return !(await state.exists('state', ROWS.newLinks(row).key));
}

/** Returns the migrations that need a remote, as `RemoteUses` does. */
export async function migrationUses(state: GlobalState, remote: string): Promise<string[]> {
  return (await readAll(state))
    .filter((row) => row.remote === remote && (row.phase === 'copy' || row.phase === 'verify'))
    .map(({ bucket }) => `the migration of bucket ${bucket}`);
}

function readAll(state: GlobalState): Promise<MigrationRow[]> {
  return Array.fromAsync(migrationRows.scan(state, { pageRows: rowsPerPage }), ({ row }) => row);
}

function belongsTo(row: MigrationRow, bucket: BucketRow): boolean {
  return row.phase !== 'cancelled' && bytesEqual(row.bucketId, bucket.id);
}

export function enter(row: MigrationRow, phase: MigrationRow['phase']): MigrationRow {
  const step = phase === 'verify' ? 'reset' : 'cleanup';
  return { ...row, phase, step, cursor: '', revision: row.revision + 1, isPaused: false, error: undefined };
}

export function finished({ state, clock }: EngineContext, row: MigrationRow): MigrationRow {
  const finishedMs = Math.floor(state.timeMs() ?? clock());
  return {
    ...enter(row, 'finished'),
    lifecycle: undefined,
    proof: row.proof && { ...row.proof, finishedMs },
  };
}

function storeBucket(bucket: BucketRow, changes: Parameters<typeof changeSettings>[1]): Batch['operations'] {
  const { places, operations } = changeSettings(bucket, changes);
  const value = encodeBucket({ ...bucket, settingPlaces: places });
  return [...operations, { type: 'put', table: 'buckets', key: bucketKey(bucket.name), value }];
}

export function stateOf({ phase, step, problems }: MigrationRow): MigrationStatus['state'] {
  if (phase === 'copy') return step === 'done' ? 'copied' : 'copying';
  if (phase !== 'verify') return 'finished';
  if (step !== 'done') return 'verifying';
  return problems === 0 ? 'verified' : 'different';
}

function refuseUnknown(bucket: string): never {
  return refuse('NoSuchBucket', `Bucket ${bucket} has no migration.`, { BucketName: bucket });
}
