/** Turns one step of an undo into a batch. A step whose work is done changes nothing, so each can be repeated. */
import { isDeepStrictEqual } from 'node:util';
import { given } from '../../../base/given.ts';
import type { Batch, Condition } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { Bucket } from '../../backend.ts';
import { isFenced } from '../../replication_configuration.ts';
import { unchanged } from '../../state/state_rows.ts';
import type { Proposal } from '../commit.ts';
import { requireContent, shareContent, stillOwns, type Share } from '../content/sharing.ts';
import { refuse, type EngineContext } from '../context.ts';
import { mintVersionId } from '../ids.ts';
import { proposeDeletion } from '../objects/delete_object.ts';
import { putContent } from '../rows/content_row.ts';
import { versionKey, versionsOfKey } from '../rows/row_keys.ts';
import { entriesOf, keptObject, undoEntries, type UndoOrder } from '../rows/undo_rows.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { insertVersion } from '../versions/insert_version.ts';
import { hasWindow, keep, sinceOf } from '../versions/keeping.ts';
import { nextMoment, portableFields, replaceOnly } from '../versions/place_version.ts';
import { headOf, readNamed, readNull, readRow, readTarget, type Target } from '../versions/targets.ts';
import { hasSameTags, proposeUpdate } from '../versions/update_version.ts';
import type { NewHead, VersionFields } from '../versions/version_change.ts';
import { NULL_VERSION, versioningOfKey } from '../versions/versioning.ts';
import type { ByteCheck } from './check_bytes.ts';
import { nameOf, type Past, type Step } from './plan.ts';

/** Versions of one key and millisecond that are compared. */
const maxTies = 100;

/** The change that a step has made. */
export interface Effect {
  /** The object that the key shows. */
  readonly before: VersionRow | undefined;
  readonly after: VersionRow | undefined;
  /** Whether a version or delete marker has come back, or has got its former tags. */
  readonly change?: 'version' | 'tags';
}

type Rows = Omit<Proposal<unknown>, 'result' | 'contentConditions'> & Pick<Effect, 'change'>;
const nothing: Rows = { conditions: [], operations: [] };

export interface StepOptions {
  readonly order: UndoOrder;
  readonly round: number;
  /** Absent in a preview, whose batch is only looked at. It then leaves the content alone. */
  readonly checkBytes?: ByteCheck;
}

/** @throws BackendError if the step can't be done; ServiceUnavailable and SlowDown if it can't be done now */
export async function proposeStep(
  context: EngineContext,
  step: Step,
  options: StepOptions,
): Promise<Omit<Proposal<Effect>, 'contentConditions'>> {
  const { order } = options;
  const authorize = (bucket: Bucket): void => checkTarget(bucket, order);
  const name = { bucket: order.target, key: step.key, authorize };
  const target = await readTarget(context, name);
  if (!hasWindow(target.bucket.row))
    refuse('NoSuchBucket', `The bucket ${order.target} has no undo window any more.`);
  const { change, ...rows } = await new Restore(context, { ...options, target, name }).propose(step);
  const before = target.current?.row;
  const last = rows.operations.findLast(
    ({ table, key }) => table === 'objects' && bytesEqual(key, target.currentKey),
  );
  const after = last === undefined ? before : last.type === 'put' ? decodeVersion(last.value) : undefined;
  // Without this entry, the undo of this undo wouldn't know that the object wasn't there.
  const appears = before === undefined && after?.firstMs !== undefined && !order.isCopy;
  const absence = appears ? [keep(context, target, { kind: 'absent' })] : [];
  return {
    ...rows,
    operations: [...rows.operations, ...absence],
    result: { before, after, ...given({ change }) },
  };
}

/** @throws BackendError */
export function checkTarget(
  bucket: Bucket,
  { target, targetId }: Pick<UndoOrder, 'target' | 'targetId'>,
): void {
  if (bucket.id === undefined || !bytesEqual(bucket.id, targetId))
    refuse('NoSuchBucket', `The bucket ${target} has been deleted meanwhile.`);
  if (isFenced(bucket))
    refuse(
      'ServiceUnavailable',
      'This site takes no writes, because the other site of its pair has taken over.',
    );
  if (bucket.settings.has('migration'))
    refuse(
      'InvalidBucketState',
      `The bucket ${target} is being migrated. Finish or cancel its migration first.`,
    );
}

interface RestoreOptions extends StepOptions {
  readonly target: Target;
  readonly name: Parameters<typeof readTarget>[1];
}

/** The fields of a version that comes back, and the rows that give it its content. */
interface Returning {
  readonly fields: VersionFields;
  readonly share?: Share;
  readonly conditions: readonly Condition[];
}

class Restore {
  readonly #context: EngineContext;
  readonly #options: RestoreOptions;
  readonly #target: Target;

  constructor(context: EngineContext, options: RestoreOptions) {
    this.#context = context;
    this.#options = options;
    this.#target = options.target;
  }

  async propose(step: Step): Promise<Rows> {
    const { name, order } = this.#options;
    const { current } = this.#target;
    if (step.kind === 'unhide') return proposeDeletion(this.#context, { ...name, versionId: step.versionId });
    if (step.kind === 'hide') {
      const isOfUndo = current?.row.firstMs !== undefined && sinceOf(current.row) > order.toMs;
      return isOfUndo ? proposeDeletion(this.#context, { ...name, keepsHistory: true }) : nothing;
    }
    const { past } = step;
    const twin =
      step.kind === 'show'
        ? [current?.row].find((row) => row && isTwin(row, past.row))
        : await this.#twinOf(past.row);
    if (twin !== undefined) return this.#retag(twin, past.row);
    if (step.kind === 'tags') return nothing;
    const isPlain = await this.#hasOnlyNull();
    if (step.kind === 'version') {
      const rows = await (isPlain && past.row.versionId === NULL_VERSION
        ? this.#replace(past)
        : this.#insert(past));
      return { ...rows, change: 'version' };
    }
    if (isPlain) return this.#replace(past);
    return headOf(this.#target) === undefined ? this.#insert(past) : this.#putOnTop(past);
  }

  /** Returns the version of the target that is this one, or has come back for it. */
  async #twinOf(row: VersionRow): Promise<VersionRow | undefined> {
    const { bucket, key } = this.#target;
    if (headOf(this.#target) === undefined) return undefined;
    const prefix = versionKey(bucket.row.name, { key, mtimeMs: row.mtimeMs });
    const { items } = await this.#context.state.scan({ table: 'versions', prefix, limit: maxTies });
    return items.map(({ value }) => decodeVersion(value)).find((one) => isTwin(one, row));
  }

  /** Returns whether a write would replace all that the key has. */
  async #hasOnlyNull(): Promise<boolean> {
    const { bucket, key } = this.#target;
    const versioning = versioningOfKey(bucket.row, key);
    const head = headOf(this.#target)?.row;
    if (versioning !== 'Suspended' || head === undefined) return versioning !== 'Enabled';
    if (head.versionId !== NULL_VERSION) return false;
    const prefix = versionsOfKey(bucket.row.name, key);
    return (await this.#context.state.scan({ table: 'versions', prefix, limit: 2 })).items.length === 1;
  }

  async #retag(present: VersionRow, { tags = new Map() }: VersionRow): Promise<Rows> {
    if (hasSameTags(present, { tags })) return nothing;
    const change = (_: Bucket, row: VersionRow): VersionRow =>
      isTwin(row, present) ? { ...row, tags } : row;
    const request = { ...this.#options.name, versionId: present.versionId, change };
    return { ...(await proposeUpdate(this.#context, request)), change: 'tags' };
  }

  async #replace(past: Past): Promise<Rows> {
    const returning = await this.#returning(past);
    const { mtimeMs, storedMs } = past.row;
    const placedMs = nextMoment(this.#context, this.#target);
    const version = { ...returning.fields, mtimeMs, placedMs, ...given({ storedMs }) };
    return this.#withContent(replaceOnly(this.#context, this.#target, version), returning);
  }

  /** Puts the version at its former place in the history. */
  async #insert(past: Past): Promise<Rows> {
    const context = this.#context;
    const { bucket, key } = this.#target;
    const { versionId, mtimeMs, sequence, lock } = past.row;
    const name = { bucket: bucket.row.name, key, versionId };
    // Other sites remember the deletion of a version, and would refuse one with the same ID.
    const isTaken =
      bucket.row.settings.has('replication') ||
      (await (versionId === NULL_VERSION
        ? readNull(context, name, this.#target)
        : readNamed(context, name))) !== undefined;
    const keepsLock = !this.#options.order.isCopy && bucket.row.settings.has('object-lock');
    const returning = await this.#returning(past);
    const change = await insertVersion(context, this.#target, {
      fields: { ...returning.fields, placedMs: Math.floor(context.clock()) },
      foreign: {
        ...{ kind: 'undo', mtimeMs, versionId: isTaken ? mintVersionId(context, mtimeMs) : versionId },
        ...given({ sequence, lock: keepsLock ? lock : undefined }),
      },
    });
    return this.#withContent(change, returning);
  }

  /** Adds a version above the newer ones, which stay. It has the time of the undo. */
  async #putOnTop(past: Past): Promise<Rows> {
    const context = this.#context;
    const { row: source } = await requireContent(context, (await this.#findOwner(past)).row.contentId);
    const current = this.#target.current?.row;
    // The ETag of a replica is only what its sender has said.
    const isCredible = current?.placedMs === undefined || firstMsOf(current) === firstMsOf(past.row);
    if (current?.etag === past.row.etag && isCredible && hasSameTags(current, past.row)) {
      const { row } = await requireContent(context, current.contentId);
      if (isDeepStrictEqual(row.metadata, source.metadata)) return nothing;
    }
    const returning = await this.#returning(past);
    const { contentId, sizeBytes, etag, owner, storageClass, acl, tags } = returning.fields;
    const { metadata = { system: {}, user: {} }, ...place } = returning.share?.row ?? source;
    const change = await replaceCurrent(context, this.#target, {
      ...{ contentId, sizeBytes, etag, owner, storageClass, acl, tags, metadata, place },
      ...given({ checksum: source.checksum }),
      keepsHistory: true,
      undone: { placedMs: nextMoment(context, this.#target), firstMs: firstMsOf(past.row) },
    });
    return this.#withContent(change, returning);
  }

  async #returning(past: Past): Promise<Returning> {
    const { order, round, checkBytes } = this.#options;
    const { bucket, key } = this.#target;
    const { acl, owner, ...portable } = portableFields(past.row);
    const fields = {
      ...portable,
      firstMs: firstMsOf(past.row),
      ...(order.keepsAccess ? { owner, ...given({ acl }) } : { owner: bucket.row.owner }),
      ...given({ isImported: order.isCopy ? undefined : past.row.isImported }),
    };
    if (past.row.deleteMarker === true) return { fields, conditions: [] };
    const { row, isOwned } = await this.#findOwner(past);
    if (row.isAtSource === true) refuse('NoSuchKey', "Its bytes had not arrived from a migration's source.");
    const { contentId, storageClass } = row;
    if (checkBytes === undefined) return { fields: { ...fields, contentId }, conditions: [] };
    const share = await shareContent(this.#context, {
      ...{ source: await requireContent(this.#context, contentId), storageClass, round },
      ...{ from: { bucket: order.bucket, key }, to: { bucket: bucket.row.name, key } },
    });
    if (past.entryKey !== undefined) await checkBytes(share);
    return {
      fields: { ...fields, contentId: share.contentId, storageClass },
      share,
      conditions: [isOwned, ...share.conditions],
    };
  }

  /** Returns the version with the content that it has now, and the condition that it keeps it. */
  async #findOwner({
    row,
    entryKey,
  }: Past): Promise<{ readonly row: VersionRow; readonly isOwned: Condition }> {
    const context = this.#context;
    const { bucket, bucketId } = this.#options.order;
    const { key } = this.#target;
    if (entryKey === undefined) {
      const now = (await readRow(context, { table: 'versions', key: versionKey(bucket, { ...row, key }) }))
        ?.row;
      const isSame = now !== undefined && nameOf(now) === nameOf(row) && bytesEqual(now.bucketId, bucketId);
      const isOwned = isSame ? await stillOwns(context, { bucket, key }, now) : undefined;
      if (now !== undefined && isOwned !== undefined) return { row: now, isOwned };
    }
    const planned = entryKey && (await undoEntries.withKey(entryKey).find(context.state));
    // A version that has been deleted since the step was planned has an entry by now.
    for await (const entry of planned ? [planned] : entriesOf(bucketId, key).scan(context.state)) {
      const kept = keptObject(entry.row);
      if (kept !== undefined && nameOf(kept) === nameOf(row))
        return { row: kept, isOwned: unchanged(entry.key, entry.bytes) };
    }
    return refuse('NoSuchKey', 'It has been erased or changed meanwhile.');
  }

  #withContent({ row, head, growth, ...rows }: NewHead, { share, conditions }: Returning): Rows {
    const { bucket, key } = this.#target;
    const content: Batch['operations'] =
      share === undefined ? [] : [putContent(share.contentId, share.row), ...share.operations(row.versionId)];
    const { sizeBytes, etag } = row;
    return {
      conditions: [...rows.conditions, ...conditions],
      operations: [...rows.operations, ...content],
      changes: [
        {
          ...{ bucket: bucket.row, key, growth, atMs: nextMoment(this.#context, this.#target) },
          ...(row.deleteMarker === true
            ? { event: 'ObjectRemoved:DeleteMarkerCreated' }
            : {
                event: 'ObjectCreated:Copy',
                made: { sizeBytes, etag, ...given({ metadata: share?.row.metadata }) },
              }),
          ...shownVersionId(row),
          ...(head.versionId === row.versionId ? {} : { isUnlisted: true }),
        },
      ],
    };
  }
}

/** Returns whether a present version is a past one, or has come back for it under another ID. */
export function isTwin(present: VersionRow, past: VersionRow): boolean {
  return (
    present.mtimeMs === past.mtimeMs &&
    present.etag === past.etag &&
    firstMsOf(present) === firstMsOf(past) &&
    (present.versionId === past.versionId || (present.firstMs ?? past.firstMs) !== undefined)
  );
}

function firstMsOf(row: VersionRow): number {
  return row.firstMs ?? sinceOf(row);
}
