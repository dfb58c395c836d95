import { backoffMs } from '../../base/async/backoff.ts';
import { essential, type Condition, type Operation } from '../../s3db/database.ts';
import { ConditionFailedError, InvalidRequestError, UnavailableError } from '../../s3db/errors.ts';
import { BackendError } from '../errors.ts';
import type { EngineContext } from './context.ts';
import type { ChangeRows, ObjectChange, UploadChange } from '../object_changes.ts';

/** Enough for a writer to get its turn at a key that several gateways write all the time. */
const maxAttempts = 64;
const backoff = { firstMs: 2, maxMs: 100 };

/** Batch of conditions and operations that makes a change, and the result to return when the batch was applied. */
export interface Proposal<Result> {
  readonly conditions: readonly Condition[];
  readonly operations: readonly Operation[];
  /**
   * Conditions of the data store. They come last in the batch. If one of them fails, a retry doesn't help: no metadata
   * can reference the written content any more.
   */
  readonly contentConditions?: readonly Condition[];
  /** Changes that the operations make to objects and uploads. Observers add their rows to the batch, or reject it. */
  readonly changes?: readonly (ObjectChange | UploadChange)[];
  /**
   * Whether the change must succeed on a nearly full disk, because it deletes something or leads to a deletion (default
   * false). An overwrite doesn't, even by something smaller: what it replaces stays until it is collected.
   */
  readonly freesSpace?: boolean;
  readonly result: Result;
}

/** The batch was sent, but it is unknown whether it was applied. Content that it references must not be removed. */
export class CommitUnknownError extends BackendError {
  constructor() {
    super('ServiceUnavailable', 'The outcome of the request is not known. Look before you try again.');
  }
}

/**
 * Commits a change. `attempt` reads the rows it needs, authorizes, checks preconditions and returns a proposal. It is
 * called again if another writer changed these rows first. A proposal without operations returns its result at once.
 * @throws CommitUnknownError; after any other error nothing was applied
 */
export async function commit<Result>(
  context: EngineContext,
  attempt: (round: number) => Promise<Proposal<Result>>,
): Promise<Result> {
  for (let round = 0; round < maxAttempts; round++) {
    const proposal = await attempt(round);
    if (proposal.operations.length === 0) return proposal.result;
    const outcome = await send(context, proposal, await observed(context, proposal.changes));
    if (outcome === 'applied') return proposal.result;
    if (outcome === 'content refused') {
      throw new BackendError(
        'ServiceUnavailable',
        'The upload took longer than its lease. Please try again.',
      );
    }
    await context.sleep(pauseMs(context, round));
  }
  throw new BackendError('SlowDown', 'Too many writers change this at the same time. Please try again.');
}

/** Returns the rows that the observers add to the batch of these changes. */
export async function observed(
  context: EngineContext,
  changes: Proposal<unknown>['changes'] = [],
): Promise<Required<ChangeRows>> {
  const operations: Operation[] = [];
  const conditions: Condition[] = [];
  for (const change of changes) {
    for (const observe of context.observers) {
      const rows = await ('event' in change ? observe(change) : observe.ofUpload?.(change));
      operations.push(...(rows?.operations ?? []));
      conditions.push(...(rows?.conditions ?? []));
    }
  }
  return { operations, conditions };
}

/**
 * Sends one batch.
 * @throws CommitUnknownError; after any other error nothing was applied
 */
export async function send(
  context: EngineContext,
  proposal: Omit<Proposal<unknown>, 'result' | 'changes'>,
  more: Required<ChangeRows> = { conditions: [], operations: [] },
): Promise<'applied' | 'overtaken' | 'content refused'> {
  const expected = [...proposal.conditions, ...more.conditions];
  const marks = proposal.freesSpace === true ? [essential] : [];
  if (marks.length === 0) await context.requireMetadataRoom?.();
  try {
    await context.state.batch({
      conditions: [...expected, ...(proposal.contentConditions ?? []), ...marks],
      operations: [...proposal.operations, ...more.operations],
    });
    return 'applied';
  } catch (error) {
    if (error instanceof ConditionFailedError) {
      return error.condition < expected.length ? 'overtaken' : 'content refused';
    }
    if (error instanceof UnavailableError || error instanceof InvalidRequestError) throw error;
    // Unless the batch certainly failed before it was applied, the outcome is unknown.
    context.logger.error({ err: error }, 'the outcome of a metadata batch is unknown');
    throw new CommitUnknownError();
  }
}

/** Returns a random pause up to a limit that doubles with each round (exponential backoff with full jitter). */
function pauseMs(context: EngineContext, round: number): number {
  const [random = 0] = context.randomBytes(1);
  return Math.ceil((backoffMs(round, backoff) * (random + 1)) / 256);
}
