/** Checks the copies here before MinIO's files go. */
import { messageOf } from '../../../base/text/error_causes.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { ObjectCache } from '../../content/cache/object_cache.ts';
import type { ContentId } from '../../data_store.ts';
import type { EngineContext } from '../../engine/context.ts';
import { getObject } from '../../engine/objects/get_object.ts';
import { decodeContent } from '../../engine/rows/content_row.ts';
import { versionsOfKey } from '../../engine/rows/row_keys.ts';
import { asStore, findLocal, versionsIn, type KeyVersion } from '../../replication/local_versions.ts';
import { scanPages } from '../../state/state_rows.ts';
import { withoutSource } from '../transfer.ts';
import type { DiskWork } from './guards.ts';

export interface CopyFault {
  readonly message: string;
  /** Whether repair ends it. */
  readonly isPassing: boolean;
}

export class CopyChecker {
  readonly #context: EngineContext;
  readonly #bucket: string;
  readonly #signal: AbortSignal;

  constructor({ context, signal }: DiskWork, bucket: string) {
    // A cache would answer for a copy that is damaged.
    const cache = new ObjectCache({}, { logger: context.logger, clock: systemClock });
    this.#context = { ...withoutSource(context), cache, integrity: { verifyObjects: true, mismatches: 0 } };
    this.#bucket = bucket;
    this.#signal = signal;
  }

  /** Checks that each imported version of a key has all its shards, and reads it to its end against our checksums. */
  async faultOf(key: string): Promise<CopyFault | undefined> {
    const request = { table: 'versions', prefix: versionsOfKey(this.#bucket, key), limit: 250 } as const;
    for await (const { items } of scanPages(this.#context.state, request)) {
      for (const copy of versionsIn(this.#bucket, items)) {
        if (copy.row.isImported !== true || copy.row.deleteMarker === true) continue;
        const fault = await this.#faultOfVersion(copy);
        if (fault === undefined) continue;
        // A client may have deleted or replaced it meanwhile.
        const now = await findLocal(this.#context, {
          bucket: this.#bucket,
          key,
          versionId: copy.row.versionId,
        });
        if (now?.version.row.isImported === true) return fault;
      }
    }
    return undefined;
  }

  async #faultOfVersion({ key, row }: KeyVersion): Promise<CopyFault | undefined> {
    const signal = this.#signal;
    const { versionId } = row;
    const subject = `${JSON.stringify(key)} (version ${versionId}) of bucket ${this.#bucket}`;
    if (row.isAtSource === true)
      return { message: `${subject} is still read from MinIO's files.`, isPassing: false };
    if (!(await this.#isWhole(row.contentId)))
      return {
        message: `The copy of ${subject} lacks shards; 's3d admin health' says why.`,
        isPassing: true,
      };
    try {
      const { body } = await getObject(this.#context, {
        bucket: this.#bucket,
        key,
        versionId,
        ...asStore,
        signal,
      });
      for await (const _ of body) signal.throwIfAborted();
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      return { message: `The copy of ${subject} can't be read: ${messageOf(error)}`, isPassing: false };
    }
  }

  async #isWhole(contentId: ContentId): Promise<boolean> {
    const { state, data } = this.#context;
    if (data.isWhole === undefined) return true;
    const bytes = await state.get('objects', contentId);
    if (bytes === undefined) return false;
    const { locator, parts = [] } = decodeContent(bytes);
    for (const part of parts) if (!(await this.#isWhole(part.contentId))) return false;
    return locator === undefined || data.isWhole(locator);
  }
}
