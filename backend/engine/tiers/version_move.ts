import { given } from '../../../base/given.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { Condition, Operation } from '../../../s3db/database.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { Authorize } from '../../backend.ts';
import type { ChangeRows } from '../../object_changes.ts';
import { commit } from '../commit.ts';
import { checksumOfPart } from '../content/content_stream.ts';
import type { EngineContext } from '../context.ts';
import { sizeOf } from '../content/stored_size.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { deletedKey } from '../rows/row_keys.ts';
import { putContent, type ContentRow } from '../rows/content_row.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { tierRows } from '../rows/tier_rows.ts';
import { keptObject, undoEntries } from '../rows/undo_rows.ts';
import { storedAt } from '../store_time.ts';
import { rewriteVersion } from '../versions/heads.ts';
import { readVersionTarget, unchanged, type VersionTarget } from '../versions/targets.ts';
import type { MoveSpace } from './move_space.ts';
import { PieceCopy, readContent, type Destination, type Piece } from './piece_copy.ts';
import { Staging } from './staging.ts';
import { enterTier, leaveTier } from '../content/tier_ledger.ts';
import { TIER_MARK } from './tier_objects.ts';

export interface MoveRequest extends Destination {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  /** The version is moved only while it has this content. */
  readonly contentId: Uint8Array;
  /** Row key of the undo entry that has the version, if that is deleted. */
  readonly entryKey?: Uint8Array | undefined;
  readonly authorize: Authorize;
  /** Returns whether the version should still be moved. Default: yes. */
  readonly isWanted?: (target: VersionTarget) => boolean;
}

/** The version or the tier has changed, so that the move is no longer wanted. */
class OutdatedError extends Error {}

/** Moves one version to another storage class. README.md describes the steps. */
export class VersionMove {
  readonly #context: EngineContext;
  readonly #request: MoveRequest;
  readonly #space: MoveSpace;
  /** The copy, from the time when its row exists. */
  #staging: Staging | undefined;

  constructor(context: EngineContext, request: MoveRequest, space: MoveSpace) {
    this.#context = context;
    this.#request = request;
    this.#space = space;
  }

  /** Resolves with false if the move is no longer wanted. */
  async run(options: { readonly pace: Pick<Pace, 'take'>; readonly signal: AbortSignal }): Promise<boolean> {
    const context = this.#context;
    const { contentId, tier } = this.#request;
    try {
      await Promise.all([this.#rewrite(contentId), this.#tierIsOpen()]);
      const { row } = await readContent(context, contentId);
      if (tier !== undefined && row.metadata?.user[TIER_MARK] !== undefined) return false;
      if (await this.#isStoredAlike(row))
        await commit(context, async () => ({ ...(await this.#rewrite(contentId)), result: undefined }));
      else await this.#copy(row, options);
      return true;
    } catch (error) {
      if (error instanceof OutdatedError) return false;
      throw error;
    }
  }

  /** Tells the garbage collector that the move goes on. */
  async renew(): Promise<void> {
    await this.#staging?.renew();
  }

  async #isStoredAlike({ locator, parts, tier }: ContentRow): Promise<boolean> {
    const { data } = this.#context;
    if (tier !== undefined || this.#request.tier !== undefined) return false;
    if (data.isStoredAs === undefined) return true;
    for (const { contentId } of parts ?? [])
      if (!(await this.#isStoredAlike((await readContent(this.#context, contentId)).row))) return false;
    return locator === undefined || data.isStoredAs(locator, this.#request.storageClass);
  }

  async #copy(source: ContentRow, options: Parameters<VersionMove['run']>[0]): Promise<void> {
    const context = this.#context;
    const { contentId, storageClass, tier, isRecode, relieves = false } = this.#request;
    await context.protection.start.passed();
    const { copyId, pieces, operations } = this.#plan(source);
    const freesSpace = tier !== undefined || relieves;
    const staging = new Staging(context, { contentId: copyId, freesSpace });
    const { sizeBytes, isInline } = await sizeOf(context, contentId);
    const isOnDisks = sizeBytes > 0 && !isInline;
    const giveBack = isOnDisks ? await this.#space.take({ sizeBytes, freesSpace, isRecode }) : undefined;
    // If a client deletes the version meanwhile, its content must not look lost to this copy.
    const read = context.reads.begin(contentId);
    const take: typeof options.pace.take = (...taken) => {
      read.advanced();
      return options.pace.take(...taken);
    };
    const shared = {
      ...options,
      pace: { take },
      storageClass,
      tier,
      staging,
      tierIsOpen: () => this.#tierIsOpen(),
    };
    try {
      await staging.begin(operations);
      this.#staging = staging;
      for (const piece of pieces) {
        options.signal.throwIfAborted();
        await new PieceCopy(context, { ...shared, ...piece, isRecode, relieves }).run();
      }
      await staging.finish(() => this.#switch(source, copyId));
    } catch (error) {
      giveBack?.();
      await staging.abandon();
      throw error;
    } finally {
      read.ended();
      context.wakeGarbage();
    }
  }

  /** Chooses the IDs of the copy. The row that lists its parts is written first, so that all of them can be found. */
  #plan(source: ContentRow): { copyId: Uint8Array; pieces: Piece[]; operations: Operation[] } {
    const { bucket, key, contentId, tier } = this.#request;
    const newId = (): Uint8Array => contentIdOf(bucket, key, mintId(this.#context));
    const copyId = newId();
    if (source.parts === undefined)
      return { copyId, pieces: [{ sourceId: contentId, copyId, checksum: source.checksum }], operations: [] };
    const pieces: Piece[] = [];
    const parts = source.parts.map(({ holderId: _holder, ...part }) => {
      const piece = { sourceId: part.contentId, copyId: newId(), checksum: checksumOfPart(source, part) };
      pieces.push(piece);
      return { ...part, contentId: piece.copyId };
    });
    const { tier: _tier, sharedFrom: _shared, ...kept } = source;
    const row = { ...kept, parts, ...given({ tier: tier?.name }) };
    return { copyId, pieces, operations: [putContent(copyId, row)] };
  }

  /** Returns the rows that give the version its copy, and make the old content garbage. */
  async #switch(source: ContentRow, copyId: Uint8Array): Promise<Required<ChangeRows>> {
    const context = this.#context;
    const { bucket, key, versionId, contentId, tier } = this.#request;
    const { conditions, operations, before } = await this.#rewrite(copyId);
    const left = await leaveTier(context, { tier: source.tier, contentId });
    const localClass = left.localClass ?? before.storageClass;
    const version = { bucket, key, versionId, sizeBytes: source.sizeBytes, localClass };
    const deletedMs = Math.floor(context.clock());
    const garbage = encodeDeleted({
      deletedMs,
      ...storedAt(context, deletedMs),
      isMoved: true,
      ...(this.#request.isRecode === true && { isRecoded: true }),
      ...(this.#request.relieves === true && { isUrgent: true }),
    });
    return {
      conditions: [...conditions, ...left.conditions, ...(await this.#tierIsOpen())],
      operations: [
        ...operations,
        ...left.operations,
        ...(tier === undefined ? [] : enterTier(context, { tier: tier.name, contentId: copyId }, version)),
        { type: 'put', table: 'objects', key: deletedKey(contentId), value: garbage },
      ],
    };
  }

  async #rewrite(contentId: Uint8Array): Promise<Required<ChangeRows> & { readonly before: VersionRow }> {
    const { storageClass, entryKey } = this.#request;
    if (entryKey !== undefined) {
      const rows = undoEntries.withKey(entryKey);
      const entry = await rows.find(this.#context.state);
      const before = entry && keptObject(entry.row);
      if (
        entry === undefined ||
        before === undefined ||
        !bytesEqual(before.contentId, this.#request.contentId)
      )
        throw new OutdatedError();
      const version = { ...before, contentId, storageClass };
      return {
        conditions: [rows.unchanged(entry)],
        operations: [rows.put({ ...entry.row, version })],
        before,
      };
    }
    const { target, version } = await this.#readVersion();
    return {
      conditions: [...unchanged(target), rowUnchanged('versions', version.key, version)],
      operations: rewriteVersion(target, { ...version.row, contentId, storageClass }).operations,
      before: version.row,
    };
  }

  async #readVersion(): Promise<{ readonly target: VersionTarget; readonly version: ReadRow<VersionRow> }> {
    const { contentId, isWanted = () => true } = this.#request;
    const target = await readVersionTarget(this.#context, this.#request);
    const { version } = target;
    if (version === undefined || !bytesEqual(version.row.contentId, contentId) || !isWanted(target))
      throw new OutdatedError();
    return { target, version };
  }

  async #tierIsOpen(): Promise<Condition[]> {
    const { tier } = this.#request;
    if (tier === undefined) return [];
    const stored = await tierRows.at(tier.name).find(this.#context.state);
    if (stored === undefined) throw new OutdatedError();
    const { isRecalled, remote, bucket } = stored.row;
    if (isRecalled || remote !== tier.remote || bucket !== tier.bucket) throw new OutdatedError();
    return [tierRows.at(tier.name).unchanged(stored)];
  }
}
