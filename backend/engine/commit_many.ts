import { mapConcurrently } from '../../base/async/concurrently.ts';
import type { Batch } from '../../s3db/database.ts';
import { InvalidRequestError } from '../../s3db/errors.ts';
import { commit, observed, send, type Proposal } from './commit.ts';
import type { EngineContext } from './context.ts';
import { JointBatch } from './joint_batch.ts';
import { PendingRows } from './pending_rows.ts';

/** Number of changes that are read before their batches are sent. More would be outdated more often. */
const changesPerStep = 256;
const keysAtOnce = 64;

/** One of several changes that are committed together. */
export interface Change<Result> {
  /** Name of the object. Changes of one object take effect in their order, and each sees those before it. */
  readonly object: string;
  /** As for `commit`. It must read through the context that it is given. */
  readonly attempt: (
    context: EngineContext,
    round: number,
  ) => Promise<Omit<Proposal<Result>, 'contentConditions'>>;
}

interface Waiting<Result> extends Change<Result> {
  readonly settle: (outcome: PromiseSettledResult<Result>) => void;
}

/** Change whose rows were read. Its outcome counts only if its rows, and those of the object's changes before it, apply. */
interface Prepared<Result> {
  readonly change: Waiting<Result>;
  readonly outcome: PromiseSettledResult<Result>;
  /** Absent if it writes nothing. */
  readonly rows?: Batch & { readonly freesSpace: boolean };
}

/**
 * Commits many changes in a few batches. Each has the outcome that it could have with `commit`, whatever happens to the
 * others. A batch that another writer overtakes is read again in two halves, so a key with many writers ends up alone.
 * If the outcome of a batch is unknown, it is so for all its changes.
 * @returns the outcomes in the order of the changes
 */
export async function commitMany<Result>(
  context: EngineContext,
  changes: readonly Change<Result>[],
): Promise<PromiseSettledResult<Result>[]> {
  const outcomes: PromiseSettledResult<Result>[] = [];
  const waiting = changes.map((change, at): Waiting<Result> => ({
    ...change,
    settle: (outcome) => (outcomes[at] = outcome),
  }));
  await commitInSteps(context, byObject(waiting).flat(), 0);
  return outcomes;
}

function byObject<Result>(changes: readonly Waiting<Result>[]): Waiting<Result>[][] {
  return [...Map.groupBy(changes, ({ object }) => object).values()];
}

async function commitInSteps<Result>(
  context: EngineContext,
  changes: readonly Waiting<Result>[],
  round: number,
): Promise<void> {
  const [only] = changes;
  if (only !== undefined && changes.length === 1) {
    const [outcome] = await Promise.allSettled([
      commit(context, (more) => only.attempt(context, round + more)),
    ]);
    only.settle(outcome);
    return;
  }
  const waiting = [...changes];
  while (waiting.length > 0) {
    const prepared = await prepare(context, waiting.splice(0, changesPerStep), round);
    while (prepared.length > 0) {
      if (await commitFirst(context, prepared, round)) continue;
      // The others may rely on changes that were not applied as they were prepared.
      waiting.unshift(...prepared.splice(0).map(({ change }) => change));
    }
  }
}

async function prepare<Result>(
  context: EngineContext,
  changes: readonly Waiting<Result>[],
  round: number,
): Promise<Prepared<Result>[]> {
  const lists = await mapConcurrently(byObject(changes), keysAtOnce, async (ofObject) => {
    const pending = new PendingRows();
    const list: Prepared<Result>[] = [];
    for (const change of ofObject) {
      const after = list.length === 0 ? context : { ...context, state: pending.over(context.state) };
      const prepared = await prepareOne(after, change, round);
      if (list.length === 0 && prepared.rows === undefined) change.settle(prepared.outcome);
      else list.push(prepared);
      if (change !== ofObject.at(-1)) pending.add(prepared.rows?.operations ?? []);
    }
    return list;
  });
  const frees = ([first]: readonly Prepared<Result>[]): number => Number(first?.rows?.freesSpace === true);
  return lists.sort((a, b) => frees(b) - frees(a)).flat();
}

async function prepareOne<Result>(
  context: EngineContext,
  change: Waiting<Result>,
  round: number,
): Promise<Prepared<Result>> {
  try {
    const proposal = await change.attempt(context, round);
    const outcome = { status: 'fulfilled', value: proposal.result } as const;
    if (proposal.operations.length === 0) return { change, outcome };
    const more = await observed(context, proposal.changes);
    const rows = {
      conditions: [...proposal.conditions, ...more.conditions],
      operations: [...proposal.operations, ...more.operations],
      freesSpace: proposal.freesSpace === true,
    };
    return { change, outcome, rows };
  } catch (reason) {
    return { change, outcome: { status: 'rejected', reason } };
  }
}

/**
 * Takes as many changes from the start of the list as fit into a batch, and settles them.
 * @returns whether they were applied as they were prepared
 */
async function commitFirst<Result>(
  context: EngineContext,
  prepared: Prepared<Result>[],
  round: number,
): Promise<boolean> {
  const joint = new JointBatch();
  // A nearly full database must take what frees space, and nothing else along with it.
  const freesSpace = prepared[0]?.rows?.freesSpace === true;
  const end = prepared.findIndex(
    ({ rows }) => rows !== undefined && !(rows.freesSpace === freesSpace && joint.add(rows)),
  );
  const taken = prepared.splice(0, end < 0 ? prepared.length : end);
  const { batch } = joint;
  try {
    if (batch !== undefined && (await send(context, { ...batch, freesSpace })) === 'applied') {
      for (const { change, outcome } of taken) change.settle(outcome);
      return true;
    }
  } catch (reason) {
    // The rows of one observer can make a batch invalid.
    if (!(reason instanceof InvalidRequestError)) {
      for (const { change } of taken) change.settle({ status: 'rejected', reason });
      return false;
    }
  }
  const again = taken.map(({ change }) => change);
  const half = Math.ceil(again.length / 2);
  for (const some of [again.slice(0, half), again.slice(half)]) await commitInSteps(context, some, round + 1);
  return false;
}
