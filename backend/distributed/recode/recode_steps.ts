import type { Job } from '../../../base/async/job.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { Authorize } from '../../backend.ts';
import { ContentMissingError, type Locator } from '../../data_store.ts';
import type { EngineContext } from '../../engine/context.ts';
import { keyOfOrdered, uploadIdOfKey } from '../../engine/rows/row_keys.ts';
import type { ObjectName } from '../../engine/rows/reference_rows.ts';
import { keptObject, keyOfEntry, undoEntries } from '../../engine/rows/undo_rows.ts';
import type { MoveRequest } from '../../engine/tiers/version_move.ts';
import { decodeUpload } from '../../engine/rows/upload_rows.ts';
import { decodeVersion, type VersionRow } from '../../engine/rows/version_row.ts';
import { NoSpaceToMoveError } from '../../engine/tiers/move_space.ts';
import type { Mover } from '../../engine/tiers/mover.ts';
import { readContent, WeakCopyError } from '../../engine/tiers/piece_copy.ts';
import { stagedIds } from '../../engine/tiers/staging.ts';
import { readAllParts } from '../../engine/uploads/read_parts.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import type { Row } from '../../state/state_rows.ts';
import { isSameCode, type CodeShape } from '../erasure/codec.ts';
import { decodeLocator } from '../locator.ts';
import type { StoreCodes } from '../members/members.ts';
import type { RecodePass } from './recode_row.ts';
import { isFileLocator } from '../former_files.ts';
import { filesNode } from '../../files_node.ts';

export interface StepOptions {
  readonly mover: Mover;
  /** Returns why the disks can't take copies of this size now, with the next step. The node `relieved` needs no room. */
  readonly obstacle: (sizeBytes: number, relieved?: number) => Promise<string | undefined>;
}

/** `changed`: a client came first. `left`: the next pass tries again. `later`: this pass must not go past the row. */
export type Outcome =
  | { readonly is: 'fine' | 'changed' }
  | { readonly is: 'recoded'; readonly sizeBytes: number }
  | { readonly is: 'left' | 'later'; readonly why?: string };

type TurnOptions = StepOptions & {
  readonly codes: StoreCodes;
  /** Whether objects may still be files. */
  readonly hasFiles: boolean;
  readonly run: LeasedRun & { readonly job: Job };
};

const smallBytes = 128 * 1024;

const refuseMigrating: Authorize = ({ settings }) => {
  if (settings.has('migration')) throw new Error('its bucket is being migrated; finish the migration');
};

/** Handles the rows that one turn of the recoder reads. */
export class RecodeSteps {
  readonly #context: EngineContext;
  readonly #options: TurnOptions;
  /** Size of the versions that are being copied. The disks don't show all of it yet. */
  #copyingBytes = 0;

  constructor(context: EngineContext, options: TurnOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Returns whether a version is known to need no recoding. */
  async isFine(table: RecodePass['table'], { value }: Row): Promise<boolean> {
    try {
      const version = versionIn(table, value);
      return version === undefined || !(await this.#isOld(version));
    } catch {
      // `handle` reads the rows again, and reports the error with the object's name.
      return false;
    }
  }

  /** Recodes a version, or checks an upload. Never rejects, so that one object doesn't hold up the others. */
  async handle(table: RecodePass['table'], row: Row): Promise<Outcome> {
    const { job, signal } = this.#options.run;
    const name = nameIn(table, row);
    try {
      if (table === 'multipart') return await this.#upload(name, row);
      const version = versionIn(table, row.value);
      const entryKey = table === 'kept' ? row.key : undefined;
      return version === undefined ? { is: 'fine' } : await this.#version({ ...name, entryKey }, version);
    } catch (error) {
      if (signal.aborted) return { is: 'later' };
      if (error instanceof NoSpaceToMoveError || error instanceof WeakCopyError)
        return { is: 'later', why: error.message };
      job.failed(error);
      return left(name, messageOf(error));
    }
  }

  /** Returns whether a running transition or recall may still give a version parts with a former code. */
  async isFormerCodeStaged(): Promise<boolean> {
    const isFormer = hasCode((code) => this.#options.codes.former.some((one) => isSameCode(one, code)));
    for await (const contentId of stagedIds(this.#context)) {
      try {
        if (await this.#hasLocator(contentId, isFormer)) return true;
      } catch (error) {
        // Parts are copied in order, and this one isn't there yet.
        if (!(error instanceof ContentMissingError)) throw error;
      }
    }
    return false;
  }

  async #upload(name: ObjectName, { key, value }: Row): Promise<Outcome> {
    const { storageClass } = decodeUpload(value);
    for (const { row } of (await readAllParts(this.#context, uploadIdOfKey(key))).values()) {
      if (await this.#isOld({ contentId: row.contentId, storageClass }))
        return left(
          name,
          "its upload is unfinished; complete it, or abort it with 's3d admin uploads clean'",
        );
    }
    return { is: 'fine' };
  }

  async #version(name: ObjectName & Pick<MoveRequest, 'entryKey'>, row: VersionRow): Promise<Outcome> {
    const { mover, obstacle, run, hasFiles } = this.#options;
    const { versionId, contentId, storageClass, sizeBytes } = row;
    if (!(await this.#isOld(row))) return { is: 'fine' };
    this.#copyingBytes += sizeBytes;
    // The sum may include a large version that is about to be refused. All small ones together fit into the disks' margin.
    const neededBytes = (): number => (sizeBytes <= smallBytes ? sizeBytes : this.#copyingBytes);
    try {
      const why = await obstacle(neededBytes());
      // A store often grows because its first disk is full, and only the recoding of files gives that disk room.
      const relieves = why !== undefined && (await this.#hasLocator(contentId, isFileLocator));
      const still = relieves ? await obstacle(neededBytes(), filesNode) : why;
      if (still !== undefined) {
        // Smaller objects may still fit, and so may the files behind this object.
        const mayGoOn = (await obstacle(0, hasFiles ? filesNode : undefined)) === undefined;
        return mayGoOn ? left(name, still) : { is: 'later', why: still };
      }
      const outcome = await mover.move(
        {
          ...{ ...name, versionId, contentId, storageClass, from: storageClass },
          isRecode: true,
          relieves,
          authorize: refuseMigrating,
          // A transition between classes with the same code keeps the content, and must not be undone.
          isWanted: ({ version }) => version?.row.storageClass === storageClass,
        },
        run,
      );
      if (outcome === 'moved') return { is: 'recoded', sizeBytes };
      if (outcome === 'outdated') return { is: 'changed' };
      return { is: outcome === 'stopped' ? 'later' : 'left' };
    } finally {
      this.#copyingBytes -= sizeBytes;
    }
  }

  async #isOld(content: Pick<VersionRow, 'contentId' | 'storageClass' | 'deleteMarker'>): Promise<boolean> {
    if (content.deleteMarker === true) return false;
    const { codes, hasFiles } = this.#options;
    // These classes have codes of their own.
    if (this.#context.storageClasses.has(content.storageClass))
      return hasFiles && this.#hasLocator(content.contentId, isFileLocator);
    const hasOtherCode = hasCode((code) => !isSameCode(code, codes.current));
    return this.#hasLocator(content.contentId, (locator) => isFileLocator(locator) || hasOtherCode(locator));
  }

  /** Returns whether the content, or one of its parts, has such a locator. */
  async #hasLocator(contentId: Uint8Array, matches: (locator: Locator) => boolean): Promise<boolean> {
    this.#options.run.signal.throwIfAborted();
    const { locator, tier, parts = [] } = (await readContent(this.#context, contentId)).row;
    if (tier !== undefined) return false;
    for (const part of parts) if (await this.#hasLocator(part.contentId, matches)) return true;
    return locator !== undefined && matches(locator);
  }
}

/** Returns whether a version is known to be so small that many can be copied at once. */
export function isSmallVersion(table: RecodePass['table'], { value }: Row): boolean {
  try {
    return (versionIn(table, value)?.sizeBytes ?? 0) <= smallBytes;
  } catch {
    // `handle` reports the error with the object's name.
    return false;
  }
}

function versionIn(table: RecodePass['table'], value: Uint8Array): VersionRow | undefined {
  return table === 'kept' ? keptObject(undoEntries.decode(value)) : decodeVersion(value);
}

function nameIn(table: RecodePass['table'], { key, value }: Row): ObjectName {
  if (table === 'kept') return { bucket: undoEntries.decode(value).bucket, key: keyOfEntry(key) };
  const bucket = Buffer.from(key.subarray(0, key.indexOf(0))).toString();
  return { bucket, key: keyOfOrdered(bucket, key) };
}

/** Returns the test whether a locator names shards with such a code. */
function hasCode(matches: (code: CodeShape) => boolean): (locator: Locator) => boolean {
  return (locator) => {
    const layout = decodeLocator(locator);
    return layout.placement.length > 0 && matches(layout);
  };
}

function left({ bucket, key }: ObjectName, why: string): Outcome {
  return { is: 'left', why: `${JSON.stringify(`${bucket}/${key}`)}: ${why}` };
}
