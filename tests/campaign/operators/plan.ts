import type { Random } from '../../sim/random.ts';
import { damage } from './events/damage.ts';
import { growth } from './events/growth.ts';
import { oldStates } from './events/old_states.ts';
import { reboots } from './events/reboots.ts';
import { volumes } from './events/volumes.ts';
import type { OperatorEvent } from './scene.ts';
import { shapes, type Shape } from './stores.ts';

const allEvents = [...reboots, ...oldStates, ...damage, ...volumes, ...growth];

export interface Plan {
  readonly store: string;
  readonly shape: Shape;
  readonly events: readonly OperatorEvent[];
}

/** Names that the command line gives, separated by commas. */
interface Wishes {
  /** Kinds of stores to draw from. */
  readonly store?: string | undefined;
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
export function drawPlan(random: Random, wishes: Wishes): Plan {
  const kinds = Object.entries(shapes).map(([name, shape]) => ({ name, shape }));
  const pool = named(allEvents, wishes.only);
  const turns =
    wishes.events === undefined
      ? Array.from({ length: wishes.count }, () => random.shuffled(pool))
      : named(allEvents, wishes.events).map((event) => [event]);
  for (const { name: store, shape } of random.shuffled(named(kinds, wishes.store))) {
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
  throw new RangeError('these events fit none of these stores');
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
