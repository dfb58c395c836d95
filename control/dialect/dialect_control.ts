import type { EngineContext } from '../../backend/engine/context.ts';
import {
  changeDialect,
  dialectFreshMs,
  readDialect,
  type ChosenDialect,
} from '../../backend/state/dialect_row.ts';
import { subjects, type DialectName } from '../../base/dialect/dialect.ts';
import type { Subject } from '../../base/dialect/row.ts';
import { ControlRefusedError } from '../refused_error.ts';
import { findEffects, type Store } from './effects.ts';
import type { DialectPreview, Effect } from './shapes.ts';

/** A site's dialect, and what a change would do there. */
interface SiteReview {
  readonly dialect: ChosenDialect;
  readonly effects: readonly Effect[];
}

/** The other site of a pair. It takes a change by itself, so a crash can't leave the two apart. */
export interface PairedStore {
  readonly name: string;
  /** Rejects if that site can't take the dialect now. */
  review(to: DialectName): Promise<SiteReview>;
  /** Waits a while, and returns whether that site has the dialect then. */
  follows(to: DialectName): Promise<boolean>;
}

interface Options extends Store {
  readonly paired: (signal: AbortSignal) => Promise<PairedStore | undefined>;
}

/** Shows what a change of the dialect would do, and makes it. */
export class DialectControl {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  read(): Promise<ChosenDialect> {
    return readDialect(this.#options.engine.state);
  }

  async preview(to: DialectName, signal: AbortSignal): Promise<DialectPreview> {
    const { other, ours, known, effects } = await this.#review(to, signal);
    const left = known.find(({ name }) => name !== to)?.name;
    const rows = subjects.flatMap(({ differences }: Subject) => Object.values(differences));
    return {
      from: ours.name,
      to,
      paired_site: other?.name ?? null,
      differences:
        left === undefined
          ? []
          : rows.map((row) => ({ request: row.request, before: row[left], after: row[to] })),
      effects,
    };
  }

  /**
   * Resolves when every gateway goes by the dialect.
   * @returns the name of a paired site that has not confirmed it yet
   * @throws ControlRefusedError if it has an effect of a kind that isn't accepted
   */
  async set(
    to: DialectName,
    { accepted, signal }: { readonly accepted: readonly Effect['kind'][]; readonly signal: AbortSignal },
  ): Promise<string | undefined> {
    const { engine } = this.#options;
    const { other, known, effects } = await this.#review(to, signal);
    const unaccepted = effects.find(({ kind }) => !accepted.includes(kind));
    if (unaccepted !== undefined)
      throw new ControlRefusedError(
        'UnacceptedEffect',
        `the dialect stays as it is, because an effect of the kind '${unaccepted.kind}' was not accepted: ${unaccepted.what}`,
      );
    await storeDialect(engine, { name: to, after: known });
    const lagging = (await other?.follows(to)) === false ? other?.name : undefined;
    await engine.sleep(dialectFreshMs);
    return lagging;
  }

  async #review(
    to: DialectName,
    signal: AbortSignal,
  ): Promise<{
    other: PairedStore | undefined;
    ours: ChosenDialect;
    known: ChosenDialect[];
    effects: Effect[];
  }> {
    const other = await this.#options.paired(signal);
    const [ours, theirs] = await Promise.all([reviewSite(this.#options, { to, signal }), other?.review(to)]);
    const shown = new Set(ours.effects.map(fingerprint));
    const further = theirs?.effects.filter((effect) => !shown.has(fingerprint(effect))) ?? [];
    return {
      other,
      ours: ours.dialect,
      known: theirs === undefined ? [ours.dialect] : [ours.dialect, theirs.dialect],
      effects: [...ours.effects, ...further.map((effect) => ({ ...effect, site: other?.name }))],
    };
  }
}

function fingerprint({ what, count, examples }: Effect): string {
  return JSON.stringify([what, count, examples]);
}

/** Rejects if a process of this store is too old for the change. */
export async function reviewSite(
  store: Store,
  change: { readonly to: DialectName; readonly signal: AbortSignal },
): Promise<SiteReview> {
  const dialect = await readDialect(store.engine.state);
  if (dialect.name === change.to) return { dialect, effects: [] };
  await store.engine.requireFormat(10);
  return { dialect, effects: await findEffects(store, change) };
}

/** Stores the dialect as a later choice than those in `after`, whatever the clocks say. */
export async function storeDialect(
  engine: EngineContext,
  { name, after }: { readonly name: DialectName; readonly after: readonly ChosenDialect[] },
): Promise<void> {
  const changedMs = Math.max(Math.floor(engine.clock()), ...after.map((one) => one.changedMs + 1));
  if (!(await changeDialect(engine.state, { name, changedMs })))
    throw new ControlRefusedError('OperationAborted', 'somebody else has just set the dialect; try again');
}
