import { setTimeout as delay } from 'node:timers/promises';
import { Job } from '../../../base/async/job.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { remainingDamage } from '../../engine/content/damage_check.ts';
import { listedDamage, tryListDamage } from '../../engine/content/damage_list.ts';
import type { EngineContext } from '../../engine/context.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { lineageKey, pointTimeMs, summarizeLineage } from '../../state/lineage.ts';
import { isReplaced } from '../content_directory.ts';
import type { ContentFiles } from '../file_data_store.ts';
import { openLineageFile } from '../open_lineage_file.ts';
import { doubtRow } from './rows.ts';
import { faultOf, firstPosition, usedFiles, type Position, type UsedFile } from './used_files.ts';

const stepsPerPause = 100;
const pauses = { stepsMs: 20, idleMs: 60_000, forRoomMs: 2000, retryMs: 10_000 };
/** A start waits so long for the check, so that the first answer of a small store's `health` is certain. */
const startMs = 500;
/** `health` looks at the same first files each time, which stay cached. */
const sample = { steps: 20, files: 3 };

/**
 * Records a doubt unless the content directory has the newest mark that the metadata has given. It may then be empty or
 * an older copy. Call this before the mark is renewed.
 */
export async function doubtOldMark(state: GlobalState, directory: string): Promise<void> {
  const row = await state.get('state', lineageKey);
  if (row === undefined) return;
  const mark = await (await openLineageFile(directory)).mark();
  if (mark === undefined || pointTimeMs(mark.point) < summarizeLineage(row).markedMs)
    await doubtRow.write(state, {});
}

/**
 * Checks that the file of each object and part is there, without reading it: after each start, and when `health` misses
 * a file. So a directory that is empty, old or not mounted doesn't wait for the next scrub.
 *
 * From the first sign of that, the files are in doubt until a whole pass has listed all that are missing. The pass waits
 * while the list of damaged objects is full.
 */
export class FileCheck {
  readonly job = new Job({
    name: 'file-check',
    scope: 'store',
    unit: 'objects',
    makeDue: () => (this.#isDue = true),
  });
  readonly #context: EngineContext;
  readonly #files: Pick<ContentFiles, 'requireFile' | 'directory'>;
  readonly #loop: WorkLoop;
  readonly #firstTurn = Promise.withResolvers<undefined>();
  #isDue = true;
  #at: Position | undefined;
  #isInDoubt = false;
  #hasMissed = false;

  constructor(context: EngineContext, files: Pick<ContentFiles, 'requireFile' | 'directory'>) {
    this.#context = context;
    this.#files = files;
    this.#loop = new WorkLoop({
      name: 'the check of the files',
      jobs: [this.job],
      turn: (signal) => this.#turn(signal).finally(() => this.#firstTurn.resolve(undefined)),
      failed: (error) => {
        context.logger.error({ err: error }, 'the search for missing files failed; will retry');
        return pauses.retryMs;
      },
    });
  }

  get isInDoubt(): boolean {
    return this.#isInDoubt;
  }

  async start(): Promise<void> {
    this.#isInDoubt = await this.#context.state.exists('state', doubtRow.key);
    this.#loop.start();
    await withTimeout(this.#firstTurn.promise, { ms: startMs, late: () => undefined });
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  /** Looks at a few files, and returns a warning if files are missing or may be. */
  async warnings(): Promise<(string | { readonly unknown: string })[]> {
    if (await isReplaced(this.#files.directory))
      return [
        'the folder fs/ with the content was emptied, replaced or unmounted; put it back, and restart s3d',
      ];
    if (!this.#isInDoubt && (await this.#missesSample())) {
      this.job.runNow();
      await this.#miss();
    }
    if (!this.#isInDoubt) {
      const isOver = (await remainingDamage(this.#context)).length === 0;
      if (isOver && !this.isInDoubt) this.#hasMissed = false;
    }
    const paused = this.job.isPaused && this.#isInDoubt ? "; run 's3d admin jobs resume file-check'" : '';
    if (this.#hasMissed) {
      return [
        `files are missing in fs/; if its disk isn't mounted, or only fs/ was put back from an older copy, stop s3d and put the right one in place; if the whole store was copied while it ran, or the files are lost, upload the named objects again or delete them${paused}`,
      ];
    }
    return this.#isInDoubt
      ? [{ unknown: `fs/ may lack files, and the job file-check has not looked at all objects yet${paused}` }]
      : [];
  }

  async #missesSample(): Promise<boolean> {
    const listed = await listedDamage(this.#context);
    const left = { ...sample };
    for await (const { file } of usedFiles(this.#context, { from: firstPosition, pageRows: sample.steps })) {
      if (file !== undefined && !listed.some(({ partId }) => bytesEqual(partId, file.entry.partId))) {
        if (await this.#isMissing(file)) return true;
        left.files--;
      }
      if (--left.steps === 0 || left.files === 0) break;
    }
    return false;
  }

  async #isMissing(file: UsedFile): Promise<boolean> {
    const check = this.#files.requireFile.bind(this.#files);
    return (await faultOf(file, { check, signal: this.#loop.signal })) !== undefined;
  }

  async #miss(): Promise<void> {
    this.#hasMissed = true;
    if (this.#isInDoubt) return;
    this.#isInDoubt = true;
    await doubtRow.write(this.#context.state, {});
  }

  async #turn(signal: AbortSignal): Promise<number> {
    if (this.job.isPaused) return pauses.idleMs;
    if (this.#isDue) this.#at = firstPosition;
    this.#isDue = false;
    const from = this.#at;
    return from === undefined ? pauses.idleMs : this.job.round(() => this.#goOn(from, signal));
  }

  /** Goes on with the pass, and returns the pause until the next turn. */
  async #goOn(from: Position, signal: AbortSignal): Promise<number> {
    // This makes room in the list.
    await remainingDamage(this.#context);
    let steps = 0;
    for await (const { position, file } of usedFiles(this.#context, { from })) {
      this.#at = position;
      if (++steps % stepsPerPause === 0) {
        await delay(pauses.stepsMs);
        await this.job.turn(signal);
      }
      if (signal.aborted || this.job.isPaused || this.#isDue) return 0;
      if (file !== undefined && (await this.#isMissing(file))) {
        await this.#miss();
        if (!(await tryListDamage(this.#context, file.entry))) return pauses.forRoomMs;
        const { bucket, key, versionId, upload } = file.entry;
        this.#context.logger.error(
          { bucket, key, versionId, upload },
          'a content file is missing or cut short',
        );
      }
      this.job.did(1);
    }
    if (this.#isInDoubt && !this.#isDue) {
      await this.#context.state.delete('state', doubtRow.key);
      this.#isInDoubt = false;
    }
    this.#at = undefined;
    return pauses.idleMs;
  }
}
