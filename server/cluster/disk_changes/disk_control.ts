import type { DiskChange, DiskChangeList } from '../../../admin/cluster/api.ts';
import type { DiskControl, DiskToAdd } from '../../../admin/cluster/cluster_control.ts';
import { ControlRefusedError } from '../../../control/refused_error.ts';
import { MemberChangeError } from '../../../backend/distributed/members/members.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { formatGate } from '../../history/format_gate.ts';
import type { ProcessContext } from '../../process/context.ts';
import { readDirectories } from '../../disks/directory_rows.ts';
import { DiskOrders, type ChangeOrder } from '../../disks/disk_orders.ts';
import type { OwnDisks } from '../../disks/own_disks.ts';
import { ownDiskReplacer, refusalOf } from '../../disks/replace_own_disk.ts';
import type { StoreCode } from '../store_code.ts';
import { isNodeOf } from '../../disks/directories.ts';
import { DiskAdder, type AdderParts } from './add_disk.ts';
import { growByLine, type LineGrowth } from './line_growth.ts';
import { DiskRemover, removalRows, type RemoverParts } from './remove_disk.ts';

const stepMs = 1000;
/** Pause without a removal. A new one ends it, but one that a restore brings back doesn't. */
const idleMs = 60_000;
const mostWaiting = 8;

/** Lets administrators replace, add and remove the disks of any process, and carries that out for this one. */
export function startDiskControl(
  context: ProcessContext,
  parts: AdderParts &
    RemoverParts & { readonly disks: OwnDisks; readonly code: Pick<StoreCode, 'followGrowth'> },
): DiskControl & { readonly line: LineGrowth } {
  const { config, roles, logger, shutdown, clock } = context;
  const { state, disks } = parts;
  const adder = new DiskAdder(context, parts);
  const remover = new DiskRemover(context, parts);
  const inTurn = oneAtATime();
  const removals = new WorkLoop({
    name: 'the removal of disks',
    turn: async () => ((await inTurn(() => remover.goOn())) ? stepMs : idleMs),
    failed: (error) => {
      logger.debug({ err: error }, 'could not read or record the removals of disks; will retry');
      return 2 * stepMs;
    },
  });
  // The store would choose its code a second later anyway, but the command wants to name it.
  const add = async (order: DiskToAdd): Promise<DiskChange> => {
    const added = await adder.add(order);
    return parts.code.followGrowth().then(
      () => added,
      (error: unknown) => ({
        ...added,
        warnings: [...added.warnings, `the code is chosen later: ${messageOf(error)}`],
      }),
    );
  };
  const changeOwn = (order: ChangeOrder): Promise<DiskChange> =>
    inTurn(() => (order.verb === 'add' ? add(order) : remover.begin(order.path)))
      .catch((error: unknown) => {
        if (error instanceof MemberChangeError) throw new ControlRefusedError(error.code, error.message);
        throw refusalOf(error, order.path, order.verb);
      })
      .finally(() => removals.wake());
  const orders = new DiskOrders({
    state,
    disks,
    logger,
    changeOwn,
    replaceOwn: ownDiskReplacer(context, disks),
  });
  shutdown.add('removal of disks', () => removals.close());
  shutdown.add('orders for disks', () => orders.close());
  orders.start();
  removals.start();
  const gate = formatGate(state, clock);
  // The only process of a store would wait for the report that it wrote before its upgrade.
  const requireFormat = async (): Promise<void> =>
    !config.disks.copy_state ? gate(7) : roles.isWholeStore ? undefined : gate(11);
  // An earlier version takes no such orders, and would drop from the members row how an added node is reached.
  const change = (order: ChangeOrder): Promise<DiskChange> =>
    requireFormat().then(() => orders.change(order));
  const addAll = async (all: readonly DiskToAdd[]): Promise<Map<string, unknown>> => {
    await requireFormat();
    const errors = new Map<string, unknown>();
    for (const order of all)
      await inTurn(() => adder.take({ ...order, expectsMore: order !== all.at(-1) })).catch(
        (error: unknown) => errors.set(order.path, error),
      );
    // The first objects should get the better code. If this fails, the store's own loop tries again.
    await parts.code
      .followGrowth()
      .catch((error: unknown) => logger.debug({ err: error }, 'the code is chosen later'));
    return errors;
  };
  return {
    line: growByLine(context, { registry: parts.registry, addAll }),
    replaceDisk: (order) => orders.replace(order),
    addDisk: (order) => change({ ...order, verb: 'add' }),
    removeDisk: (order) => change({ ...order, verb: 'remove' }),
    diskChanges: () => listChanges(parts),
  };
}

async function listChanges({ state, registry }: RemoverParts): Promise<DiskChangeList> {
  const { members } = await registry.change((set) => set);
  const present = new Set(members.filter((one) => one.state !== 'removed').map(({ id }) => id));
  const nodes = (await readDirectories(state)).filter(({ role, id }) => role === 'node' && present.has(id));
  const offers = [...Map.groupBy(nodes, ({ host }) => host).values()].flatMap((ofHost) => {
    const all = ofHost.flatMap(({ id, host, offered = [] }) =>
      offered.map((path) => ({ node: id, host, path })),
    );
    const unique = new Map(all.map((offer) => [offer.path, offer]));
    return [...unique.values()].filter(({ path }) => !ofHost.some((node) => isNodeOf(path, node.path)));
  });
  const removals = await Array.fromAsync(removalRows.scan(state), ({ row: { host, path, obstacle } }) => ({
    host,
    path,
    obstacle,
  }));
  return { offers, removals };
}

function oneAtATime(): <T>(work: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let waiting = 0;
  return async (work) => {
    if (waiting >= mostWaiting)
      throw new ControlRefusedError('disk_busy', 'other disks of this host are being changed; try again');
    waiting += 1;
    const done = last.then(work).finally(() => (waiting -= 1));
    last = Promise.allSettled([done]);
    return done;
  };
}
