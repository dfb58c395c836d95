/** Plans and makes the changes of an undo, a page of keys at a time. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import { ContentDamagedError, ContentMissingError } from '../../data_store.ts';
import { BackendError } from '../../errors.ts';
import { commitMany } from '../commit_many.ts';
import type { EngineContext } from '../context.ts';
import { PendingRows } from '../pending_rows.ts';
import { findBucket } from '../read_bucket.ts';
import type { UndoCounts, UndoOrder } from '../rows/undo_rows.ts';
import { versioningOf } from '../versions/versioning.ts';
import { byteCheck, checksAllBytes } from './check_bytes.ts';
import { planUndo, type Step } from './plan.ts';
import { isTwin, proposeStep, type Effect } from './steps.ts';

const stepsPerPage = 1024;
const keysPerPage = 10_000;
/** Where content is read, this keeps the pages short. Only between them is a job saved or cancelled. */
const readBytesPerPage = 1024 ** 3;
const keysAtOnce = 64;
const maxExamples = 10;

export const noChanges: UndoCounts = {
  restored: 0,
  reverted: 0,
  retagged: 0,
  removed: 0,
  versions: 0,
  failed: 0,
};

export function sumOfCounts(a: UndoCounts, b: UndoCounts): UndoCounts {
  const sum = { ...a };
  for (const name of Object.keys(sum) as (keyof UndoCounts)[]) sum[name] += b[name];
  return sum;
}

export interface UndoPage {
  /** The last key that is done; undefined if none is yet. */
  readonly after: string | undefined;
  readonly counts: UndoCounts;
  /** The first changes and failures. */
  readonly examples: readonly { readonly key: string; readonly change: keyof UndoCounts }[];
  readonly problems: readonly string[];
  /** See `EndOfKey`. */
  readonly youngerMs: number | undefined;
  /** An error that may pass. The page must then be done again, and `after` has not advanced. */
  readonly obstacle?: Error;
}

interface RunOptions {
  readonly order: UndoOrder;
  readonly after: string | undefined;
  /** For a preview, which changes nothing: whether a target that doesn't exist yet will have versioning. */
  readonly preview?: { readonly isVersioned: boolean };
  readonly signal?: AbortSignal;
}

export async function* undoPages(context: EngineContext, options: RunOptions): AsyncGenerator<UndoPage> {
  const { order, preview } = options;
  const [source, target] = await Promise.all([
    findBucket(context, order.bucket),
    findBucket(context, order.target),
  ]);
  const isVersioned =
    target === undefined ? preview?.isVersioned === true : versioningOf(target.row) !== 'Never';
  const isPresent = source !== undefined && bytesEqual(source.row.id, order.bucketId);
  const plan = planUndo(context.state, {
    ...options,
    readsVersions: isPresent && (isVersioned || order.isCopy),
    restoresVersions: isVersioned && !order.isCopy,
    removesMarkers: target?.row.settings.has('replication') !== true,
  });
  const maxBytes = preview === undefined && checksAllBytes(context) ? readBytesPerPage : Infinity;
  let { after } = options;
  let page = { steps: [] as Step[], keys: 0, bytes: 0, after, youngerMs: -Infinity };
  const finishPage = async (): Promise<UndoPage> => {
    const { steps, youngerMs } = page;
    const outcomes = await (preview === undefined ? apply : tryOut)(context, options, steps);
    const tally = tallyOf(steps, outcomes);
    if (tally.obstacle === undefined) ({ after } = page);
    page = { steps: [], keys: 0, bytes: 0, after, youngerMs: -Infinity };
    return { ...tally, after, youngerMs: youngerMs === -Infinity ? undefined : youngerMs };
  };
  for await (const item of plan) {
    if (item.kind === 'end') {
      page.keys++;
      page.after = item.key;
      page.youngerMs = Math.max(page.youngerMs, item.youngerMs ?? -Infinity);
    } else {
      page.steps.push(item);
      if ('past' in item && item.past.entryKey !== undefined) page.bytes += item.past.row.sizeBytes;
    }
    // A page ends with a key, unless that key alone has more steps than a page.
    const limit = item.kind === 'end' ? stepsPerPage : 2 * stepsPerPage;
    const isLong = item.kind === 'end' && page.bytes >= maxBytes;
    if (page.steps.length >= limit || page.keys >= keysPerPage || isLong) yield await finishPage();
  }
  yield await finishPage();
}

type Outcomes = readonly PromiseSettledResult<Effect>[];

function apply(
  context: EngineContext,
  { order, signal }: RunOptions,
  steps: readonly Step[],
): Promise<Outcomes> {
  const checkBytes = byteCheck(context, signal);
  return commitMany(
    context,
    steps.map((step) => ({
      object: step.key,
      attempt: (current: EngineContext, round: number) =>
        proposeStep(current, step, { order, round, checkBytes }),
    })),
  );
}

/** Returns what `apply` would. */
async function tryOut(
  context: EngineContext,
  { order }: RunOptions,
  steps: readonly Step[],
): Promise<Outcomes> {
  if (order.targetId.length === 0)
    return steps.map((step) => ({ status: 'fulfilled', value: inEmptyBucket(step) }));
  const keys = [...Map.groupBy(steps, ({ key }) => key).values()];
  const outcomes = await mapConcurrently(keys, keysAtOnce, async (ofKey) => {
    const pending = new PendingRows();
    const after = { ...context, state: pending.over(context.state) };
    const tryOne = async (step: Step): Promise<Effect> => {
      const { operations, result } = await proposeStep(after, step, { order, round: 0 });
      pending.add(operations);
      return result;
    };
    const settled: PromiseSettledResult<Effect>[] = [];
    for (const step of ofKey) settled.push(...(await Promise.allSettled([tryOne(step)])));
    return settled;
  });
  return outcomes.flat();
}

function inEmptyBucket(step: Step): Effect {
  const after = step.kind === 'show' ? step.past.row : undefined;
  return { before: undefined, after, ...(step.kind === 'version' && { change: 'version' }) };
}

function tallyOf(steps: readonly Step[], outcomes: Outcomes): Omit<UndoPage, 'after' | 'youngerMs'> {
  const counts = { ...noChanges };
  const examples: UndoPage['examples'][number][] = [];
  const problems: string[] = [];
  let obstacle: Error | undefined;
  for (const [key, ofKey] of Map.groupBy(outcomes, (_, at) => steps[at]?.key ?? '')) {
    const effects = ofKey.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []));
    const errors = ofKey.flatMap((outcome): unknown[] =>
      outcome.status === 'rejected' ? [outcome.reason] : [],
    );
    const passing = errors.find((error) => !isFinal(error));
    if (passing !== undefined)
      obstacle ??= passing instanceof Error ? passing : new Error(messageOf(passing));
    const change = changeOf(effects);
    if (change !== undefined) counts[change]++;
    if (change !== undefined && examples.length < maxExamples) examples.push({ key, change });
    counts.versions += effects.filter((effect) => effect.change === 'version').length;
    if (errors.length === 0) continue;
    counts.failed++;
    if (problems.length < maxExamples) problems.push(`${JSON.stringify(key)}: ${reasonOf(errors[0])}`);
  }
  return obstacle === undefined
    ? { counts, examples, problems }
    : { counts: { ...counts, failed: 0 }, examples, problems: [], obstacle };
}

function changeOf(effects: readonly Effect[]): keyof UndoCounts | undefined {
  const [before, after] = [effects.at(0)?.before, effects.at(-1)?.after];
  if (before === undefined && after !== undefined) return 'restored';
  if (before !== undefined && after === undefined) return 'removed';
  if (before !== undefined && after !== undefined && !isTwin(after, before)) return 'reverted';
  return effects.some(({ change }) => change === 'tags') ? 'retagged' : undefined;
}

/** Returns whether another attempt would fail in the same way. */
function isFinal(error: unknown): boolean {
  if (error instanceof BackendError) return error.code !== 'ServiceUnavailable' && error.code !== 'SlowDown';
  return error instanceof ContentMissingError || error instanceof ContentDamagedError;
}

function reasonOf(error: unknown): string {
  return error instanceof BackendError
    ? error.message
    : `Its bytes are missing or damaged (${messageOf(error)}).`;
}
