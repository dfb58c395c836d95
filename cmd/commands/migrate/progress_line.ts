import type { Migration } from '../../../admin/migration/api.ts';
import { counted } from '../../../base/text/counted.ts';
import { moveProgress } from '../../../base/text/move_progress.ts';
import type { WorkState } from '../../cli/follow.ts';
import type { Output } from '../../cli/output.ts';

/** A failing bucket may have another message at each attempt. */
const errorIntervalMs = 60_000;

/** The line that a command shows while it waits for migrations. */
export class ProgressLine {
  readonly #output: Output;
  /** The last error that was printed, by bucket. */
  readonly #errors = new Map<string, { readonly error: string; readonly atMs: number }>();

  constructor(output: Output) {
    this.#output = output;
  }

  /** Returns the state for `follow`. It prints new errors on lines of their own, because the line has no room for them. */
  of(migrations: readonly Migration[]): WorkState {
    const progress = moveProgress(migrations);
    if (progress === undefined) return { stage: 'done', text: '' };
    const failing = migrations.filter(({ error, state }) => error !== null && state !== 'finished');
    for (const migration of failing) this.#warn(migration);
    const { phase, share, text } = progress;
    const held = failing.length === 0 ? '' : `${counted(failing.length, 'bucket')} held up; `;
    return { stage: 'running', phase, share, text: held + text };
  }

  #warn({ bucket, error }: Migration): void {
    const last = this.#errors.get(bucket);
    const atMs = performance.now();
    if (error === null || error === last?.error || atMs - (last?.atMs ?? -Infinity) < errorIntervalMs) return;
    this.#errors.set(bucket, { error, atMs });
    this.#output.warn(`${bucket} keeps trying: ${error}`);
  }
}
