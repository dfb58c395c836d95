/** Which of the two sites takes writes. */
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { essential } from '../../s3db/database.ts';
import { ControlRefusedError } from '../refused_error.ts';

export type Order = Pair['order'];

/** Returns the order as the other site sees it. */
export function mirrored(order: Order): Order {
  return { ...order, here: order.there, there: order.here };
}

/** Returns an operator's order. It leaves a millisecond for each site's `opened`, which must never win against it. */
export function newOrder(
  { clock, randomBytes }: Pick<EngineContext, 'clock' | 'randomBytes'>,
  { here, there, atMs, isAccepted }: Omit<Order, 'id'>,
): Order {
  const id = Buffer.from(randomBytes(8)).toString('hex');
  return {
    atMs: Math.max(Math.floor(clock()), atMs + 3),
    id,
    here,
    there,
    ...(isAccepted === true && { isAccepted }),
  };
}

/** Returns the order that follows when a site has caught up. */
export function opened(engine: Parameters<typeof newOrder>[0], order: Order, site: 'here' | 'there'): Order {
  return { ...newOrder(engine, order), atMs: order.atMs + 1, [site]: 'open' };
}

export async function requirePair({ state }: EngineContext): Promise<Pair> {
  const pair = await pairRow.read(state);
  if (pair !== undefined) return pair;
  throw new ControlRefusedError('NotPaired', "this store isn't paired with another site");
}

/** Stores an order, unless a later one is known. Returns the pair as it is then. */
export async function follow(engine: EngineContext, order: Order): Promise<Pair> {
  const isLater = ({ atMs, id }: Order): boolean =>
    order.atMs > atMs || (order.atMs === atMs && order.id > id);
  await changePair(engine, (pair) => (isLater(pair.order) ? { ...pair, order } : undefined));
  return requirePair(engine);
}

export async function changePair(
  engine: EngineContext,
  edit: (pair: Pair) => Pair | undefined,
): Promise<void> {
  const change = (pair: Pair | undefined): Pair | undefined => pair && edit(pair);
  if (await pairRow.update(engine.state, { change, attempts: 5, conditions: [essential] })) return;
  throw new ControlRefusedError('OperationAborted', 'another request is changing the pair; try again');
}
