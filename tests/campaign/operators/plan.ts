import { Random } from '../../sim/random.ts';
import { damage, damageToMinio } from './events/damage.ts';
import { growth } from './events/growth.ts';
import { oldStates } from './events/old_states.ts';
import { reboots } from './events/reboots.ts';
import { volumes } from './events/volumes.ts';
import type { OperatorEvent } from './scene.ts';
import { shapes, type Shape } from './stores.ts';

const allEvents = [...reboots, ...oldStates, ...damage, ...volumes, ...growth];
const moves = [{ name: 'none' }, { name: 'kept' }, { name: 'freed' }] as const;
/** Lower seeds draw a move only on request, so that those which are named somewhere keep their stories. */
const firstSeedWithMoves = 1000;

export interface Plan {
  readonly store: string;
  readonly shape: Shape;
  readonly events: readonly OperatorEvent[];
}

/** Names that the command line gives, separated by commas. */
interface Wishes {
  /** Kinds of stores to draw from. */
  readonly store?: string | undefined;
  /** States of a move from MinIO's disks to draw from. */
  readonly move?: string | undefined;
  /** Events that all happen, in this order. */
  readonly events?: string | undefined;
  /** Events to draw from. */
  readonly only?: string | undefined;
  /** Number of events to draw. */
  readonly count: number;
}

/**
 * Draws a store and its events.
 * @throws RangeError for an unknown name, or if no store fits the events
 */
export function drawPlan(seed: number, wishes: Wishes): Plan {
  const byDefault = seed < firstSeedWithMoves ? 'none' : 'none,none,none,none,kept,freed';
  // A stream of its own leaves the store and the events of a seed without a move as they are.
  const own = new Random(seed).fork().fork();
  for (const { name: move } of own.shuffled(named(moves, wishes.move ?? byDefault))) {
    const plan = drawWith(new Random(seed), { ...wishes, move });
    if (plan !== undefined) return plan;
  }
  throw new RangeError('these events fit none of these stores');
}

function drawWith(
  random: Random,
  wishes: Wishes & { readonly move: (typeof moves)[number]['name'] },
): Plan | undefined {
  const { move } = wishes;
  const kinds = Object.entries(shapes).map(([name, shape]: [string, Shape]) => ({
    name,
    shape: move === 'none' ? shape : { ...shape, move },
  }));
  const known = [...allEvents, ...damageToMinio];
  const pool = wishes.only === undefined && move === 'none' ? allEvents : named(known, wishes.only);
  const turns =
    wishes.events === undefined
      ? Array.from({ length: wishes.count }, () => random.shuffled(pool))
      : named(known, wishes.events).map((event) => [event]);
  for (const { name: store, shape } of random.shuffled(named(kinds, wishes.store))) {
    if (move !== 'none' && shape.command !== 'server') continue;
    const events: OperatorEvent[] = [];
    let now: Shape = shape;
    for (const candidates of turns) {
      const event = candidates.find(
        (one) =>
          one.fits(now) &&
          (one.prepare === undefined || events.length === 0) &&
          (wishes.events !== undefined || !events.includes(one)),
      );
      if (event === undefined) break;
      events.push(event);
      now = event.reshape?.(now) ?? now;
    }
    if (events.length >= (wishes.events === undefined ? 1 : turns.length)) return { store, shape, events };
  }
  return undefined;
}

function named<Item extends { readonly name: string }>(
  items: readonly Item[],
  names: string | undefined,
): readonly Item[] {
  const find = (wanted: string): Item => {
    const item = items.find(({ name }) => name === wanted);
    if (item === undefined)
      throw new RangeError(`'${wanted}' is none of: ${items.map(({ name }) => name).join(', ')}`);
    return item;
  };
  return names?.split(',').map(find) ?? items;
}
