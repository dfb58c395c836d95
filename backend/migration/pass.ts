import type { Job } from '../../base/async/job.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { Operation } from '../../s3db/database.ts';
import { checkRouteToSource } from './route_to_source.ts';
import type { EngineContext } from '../engine/context.ts';
import { readBucket } from '../engine/read_bucket.ts';
import { deleteRow, scanPages } from '../state/state_rows.ts';
import { maxMessageLength, type Checkpoints, type Turn } from './checkpoints.ts';
import { copyKey, type KeyOutcome } from './copy_key.ts';
import { abortLeftUploads } from './copy_version.ts';
import { crossCheckFolder, crossCheckKey, doubtfulFolders } from './cross_check.ts';
import { disksRemote } from '../remotes/remote.ts';
import { emptyProof, withHistories } from './disks/digest.ts';
import type { Room } from './disks/room.ts';
import { findHiddenKeys } from './hidden_keys.ts';
import { dropLink } from './links.ts';
import { isFromRunningMinio, withUncheckedFolder } from './notes.ts';
import { isCounted, nothing, plus } from './progress.ts';
import { ROWS, type MigrationRow, type Problem, type VersionName } from './rows.ts';
import { listHistories, maxPageKeys, readHistory, type History } from './source.ts';
import { hasArrived, openTransfer, type Transfer } from './transfer.ts';

const keysAtOnce = 32;
/** Below the number of rows at which PostgreSQL locks the table. */
const rowsPerBatch = 200;

/** The work of one phase of a migration, from its last checkpoint. Copying and verifying take the same steps. */
export class Pass {
  readonly #context: EngineContext;
  readonly #job: Job;
  readonly #signal: AbortSignal;
  readonly #room: Room | undefined;
  readonly #checkpoints: Checkpoints;

  constructor(context: EngineContext, { checkpoints, job, signal }: Turn, room?: Room) {
    this.#context = context;
    this.#checkpoints = checkpoints;
    this.#job = job;
    this.#signal = signal;
    this.#room = checkpoints.row.remote === disksRemote ? room : undefined;
  }

  get #row(): MigrationRow {
    return this.#checkpoints.row;
  }

  /** Yields after each checkpoint, where the caller may stop. */
  async *run(): AsyncGenerator<void> {
    await abortLeftUploads(this.#context, this.#row);
    if (this.#row.step === 'cleanup') await this.#cleanUp();
    if (this.#row.step === 'reset') {
      await this.#removeRows(ROWS.problem(this.#row.bucket).key);
      const isProven = this.#row.remote === disksRemote && this.#row.phase === 'verify';
      await this.#save({
        step: 'versions',
        problems: 0,
        proof: isProven ? emptyProof(this.#context.clock()) : undefined,
      });
    }
    if (this.#row.step === 'versions') yield* this.#walkVersions(await this.#open());
    if (this.#row.step === 'objects') yield* this.#walkObjects(await this.#open());
    if (this.#row.step === 'links') await this.#fillLinks(await this.#open());
  }

  async #open(): Promise<Transfer> {
    const { row } = await readBucket(this.#context, { bucket: this.#row.bucket, authorize: () => undefined });
    // An earlier release may have accepted the rule, or a remote may have got another address.
    await checkRouteToSource(this.#context, row, { source: this.#row.remote, isSetUp: true });
    const transfer = await openTransfer(this.#context, row, { signal: this.#signal, isUrgent: false });
    return { ...transfer, room: this.#room, turn: () => this.#job.turn(this.#signal) };
  }

  #map<Item, Result>(items: readonly Item[], work: (item: Item) => Promise<Result>): Promise<Result[]> {
    return this.#job.map(items, { lanes: keysAtOnce, signal: this.#signal }, work);
  }

  /** S3 has no call that tells the size of a bucket, so this lists it once more. */
  async *#count({ source }: Transfer): AsyncGenerator<void> {
    let cursor = this.#row.listed?.cursor ?? '';
    for await (const { histories, isLast } of listHistories(source, {
      keyMarker: cursor,
      maxKeys: maxPageKeys,
    })) {
      const listed = plus(
        this.#row.listed ?? nothing,
        histories.flatMap(({ versions }) => versions),
      );
      cursor = histories.at(-1)?.key ?? cursor;
      await this.#save({ listed: isLast ? listed : { ...listed, cursor } });
      await this.#job.turn(this.#signal);
      if (histories.length > 0 && !isLast) yield;
    }
  }

  async #copyPage(transfer: Transfer, histories: readonly History[]): Promise<KeyOutcome[]> {
    let ahead = nothing;
    return this.#map(histories, async (history) => {
      const outcome = await this.#copy(transfer, history);
      ahead = plus(ahead, outcome.settled);
      if (this.#row.phase === 'copy') await this.#checkpoints.saveProgressIfDue({ ahead });
      return outcome;
    });
  }

  async *#walkVersions(transfer: Transfer): AsyncGenerator<void> {
    // An earlier release drops the count when it takes a turn. Counting again each time would hold up the copying.
    if (this.#row.phase === 'copy' && this.#row.cursor === '' && !isCounted(this.#row))
      yield* this.#count(transfer);
    // A verification ends its pages at other keys than the copy, in case the source skips keys between two pages.
    const maxKeys = this.#row.phase === 'copy' ? 64 : 100;
    for await (const { histories } of listHistories(transfer.source, {
      keyMarker: this.#row.cursor,
      maxKeys,
    })) {
      const outcomes = await this.#copyPage(transfer, histories);
      const { proof } = this.#row;
      await this.#checkpoint(outcomes, {
        cursor: histories.at(-1)?.key ?? this.#row.cursor,
        proof: proof && withHistories(proof, histories),
      });
      if (histories.length > 0) yield;
    }
    await this.#save({ step: 'objects', cursor: '' });
  }

  /** Finds keys that the listing of versions has skipped. */
  async *#walkObjects(transfer: Transfer): AsyncGenerator<void> {
    const { source } = transfer;
    // On MinIO's disks, both listings are the same walk through the folders.
    while (this.#row.remote !== disksRemote) {
      const page = await source.bucket.listObjects({
        keyMarker: this.#row.cursor,
        maxKeys: maxPageKeys,
        signal: source.signal,
      });
      const outcomes = await this.#map(page.versions, async (name) => {
        if ((await hasArrived(transfer, name.key)) || (await this.#isReported(name.key))) return [];
        const history = await readHistory(source, name.key);
        // SeaweedFS lists some directories that are no objects.
        if (history.versions.length > 0 || name.key.endsWith('/'))
          return [await this.#copy(transfer, history)];
        return [failure(name, 'The source lists this object, but does not return it.')];
      });
      const hidden = await this.#map(doubtfulFolders(page), (key) => crossCheckFolder(transfer, key));
      await this.#report(hidden.flat());
      if (isFromRunningMinio(this.#row.notes)) await this.#copyHidden(transfer, page.next?.keyMarker);
      await this.#checkpoint(outcomes.flat(), { cursor: page.next?.keyMarker ?? this.#row.cursor });
      if (page.next === undefined) break;
      yield;
    }
    // From here on, a new link might be behind the position of `#fillLinks`. It writes this row again, which stops `finish`.
    await this.#save({ step: 'links', cursor: '' }, [ROWS.newLinks(this.#row).delete()]);
  }

  async #copyHidden(transfer: Transfer, upTo: string | undefined): Promise<void> {
    for await (const { parent, histories } of findHiddenKeys(transfer, { after: this.#row.cursor, upTo })) {
      const outcomes = await this.#map(histories, (history) => this.#copy(transfer, history));
      // A key can be found twice, so only its copies count.
      const counted = outcomes.map((outcome) => ({ ...outcome, settled: outcome.copied }));
      await this.#checkpoint(counted, { notes: withUncheckedFolder(this.#row.notes, parent) });
    }
  }

  /** Deals with the links that neither listing has led to. */
  async #fillLinks(transfer: Transfer): Promise<void> {
    for await (const links of this.#links()) {
      const outcomes = await this.#map([...Map.groupBy(links, ({ key }) => key)], async ([key, names]) => {
        const history = await readHistory(transfer.source, key);
        const lost = names
          .filter((name) => !history.versions.some(({ versionId }) => versionId === name.versionId))
          .map((name) =>
            failure(name, 'The version was deleted at the source before it was copied. Delete it here too.'),
          );
        const outcome = await this.#copy(transfer, history);
        // The key's other versions have been counted.
        return [...lost, { ...outcome, settled: outcome.copied }];
      });
      await this.#checkpoint(outcomes.flat(), { cursor: '' });
    }
    const { remote, phase, problems, left } = this.#row;
    // After problems, only another sweep can tell what is still in MinIO's files alone.
    const ofDisks = {
      sweep: undefined,
      left:
        left && problems === 0 ? { ...left, groups: [], largest: undefined, isCramped: false } : undefined,
    };
    // Nobody has started a move from MinIO's disks by hand, so nobody may be there to ask for the verification.
    if (remote === disksRemote && phase === 'copy')
      await this.#save({ ...ofDisks, phase: 'verify', step: 'reset', problems: 0 });
    else await this.#save({ ...ofDisks, step: 'done' });
  }

  async #cleanUp(): Promise<void> {
    for await (const links of this.#links()) {
      await this.#map(links, (name) => dropLink(this.#context, this.#row, name));
    }
    await this.#removeRows(ROWS.temporary(this.#row).key);
    if (this.#row.phase === 'cancelled') await this.#removeRows(ROWS.problem(this.#row.bucket).key);
    await this.#save({ step: 'done' });
  }

  async *#links(): AsyncGenerator<VersionName[]> {
    const links = ROWS.link(this.#row);
    const request = { table: 'state', prefix: links.key, limit: rowsPerBatch } as const;
    for await (const { items } of scanPages(this.#context.state, request)) {
      this.#signal.throwIfAborted();
      yield items.map(({ value }) => links.decode(value));
    }
  }

  async #copy(transfer: Transfer, history: History): Promise<KeyOutcome> {
    const outcome = await copyKey(transfer, history);
    if (this.#row.phase === 'verify' && outcome.problems.length === 0)
      outcome.problems.push(...(await crossCheckKey(transfer, history)));
    this.#job.did(history.versions.length);
    return outcome;
  }

  async #isReported(key: string): Promise<boolean> {
    const prefix = ROWS.problem(this.#row.bucket).at(`${key}\0`).key;
    return (await this.#context.state.scan({ table: 'state', prefix, limit: 1 })).items.length > 0;
  }

  async #checkpoint(outcomes: readonly KeyOutcome[], position: Partial<MigrationRow>): Promise<void> {
    const isVerifying = this.#row.phase === 'verify';
    const problems = outcomes.flatMap((outcome) => outcome.problems);
    const settled = outcomes.flatMap((outcome) => outcome.settled);
    const arrived = isVerifying ? outcomes.flatMap((outcome) => outcome.copied) : settled;
    const message =
      'The version was missing or different, and has now been copied. Make sure that nothing writes to the source, and verify again.';
    await this.#report(problems);
    if (isVerifying) await this.#report(arrived.map(({ key, versionId }) => ({ key, versionId, message })));
    await this.#checkpoints.saveProgress({
      ...position,
      ...plus(this.#row, arrived),
      ahead: undefined,
      checked: this.#row.checked + (isVerifying ? settled.length : 0),
    });
  }

  async #report(problems: readonly Problem[]): Promise<void> {
    for (let at = 0; at < problems.length; at += rowsPerBatch) {
      const operations = problems.slice(at, at + rowsPerBatch).map((problem) =>
        ROWS.problem(this.#row.bucket, problem).put({
          ...problem,
          message: problem.message.slice(0, maxMessageLength),
        }),
      );
      const known = await mapConcurrently(operations, keysAtOnce, ({ key }) =>
        this.#context.state.exists('state', key),
      );
      await this.#save(
        { problems: this.#row.problems + known.filter((isKnown) => !isKnown).length },
        operations,
      );
    }
  }

  async #removeRows(prefix: Uint8Array): Promise<void> {
    for await (const { items } of scanPages(this.#context.state, {
      table: 'state',
      prefix,
      limit: rowsPerBatch,
    })) {
      if (items.length > 0)
        await this.#save(
          {},
          items.map(({ key }) => deleteRow(key)),
        );
    }
  }

  #save(changes: Partial<MigrationRow>, operations: readonly Operation[] = []): Promise<void> {
    return this.#checkpoints.save(changes, { operations });
  }
}

function failure({ key, versionId }: VersionName, message: string): KeyOutcome {
  return { settled: [], copied: [], problems: [{ key, versionId, message }] };
}
