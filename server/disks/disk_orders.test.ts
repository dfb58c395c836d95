import { expect, onTestFinished, test, vi } from 'vitest';
import type { DiskOrder } from '../../admin/cluster/cluster_control.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { encodeRecord } from '../../base/bytes/cbor_record.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { DiskOrders } from './disk_orders.ts';
import { processStartMs } from './directory_rows.ts';

const disk = {
  role: 'node',
  id: 3,
  host: 'c',
  path: '/mnt/b/shards',
  state: 'missing',
  reason: 'no mark',
} as const;
const order = { role: 'node', id: 3, allowsSystemDisk: true } as const;
const done = { path: '/mnt/b', marked: [disk.path], unchanged: [], warnings: ['w'] };
const key = Buffer.from('disk-order/node/3');

/** A gateway without disks, and the process of a failed disk, whose row names `owner`. */
async function twoProcesses(owner: string | undefined) {
  const clock = new ManualClock();
  const state = new MemoryState();
  state.timeMs = () => clock.nowMs();
  await state.set('state', Buffer.from('failed-disk/node/3'), encodeRecord(1, { ...disk, owner }));
  const replaceOwn = vi.fn(async (_: DiskOrder) => done);
  const open = (failed: (typeof disk)[]): DiskOrders => {
    const disks = { directories: [], failed, startId: 'first', onChange: () => undefined };
    const orders = new DiskOrders({
      state,
      disks,
      replaceOwn,
      changeOwn: vi.fn(),
      logger: quietLogger,
      clock,
    });
    onTestFinished(() => orders.close());
    return orders;
  };
  const gateway = open([]);
  const ask = async (): Promise<unknown> => {
    const outcome = gateway.replace(order).catch((error: unknown) => error);
    for (let step = 0; step < 50; step++) await clock.advance(500);
    return outcome;
  };
  return { clock, state, replaceOwn, ask, host: open([disk]) };
}

test('the process of the disk follows an order once, and its answer or refusal comes back', async () => {
  const { state, replaceOwn, ask, host } = await twoProcesses('first');
  host.start();
  replaceOwn.mockRejectedValueOnce(new ControlRefusedError('system_disk', 'not mounted'));
  expect(await ask()).toMatchObject({ code: 'system_disk', message: 'not mounted' });
  expect(await Promise.all([ask(), ask()])).toMatchObject([done, { code: 'disk_busy' }]);
  expect(replaceOwn.mock.calls).toEqual([[order], [order]]);
  expect(await state.exists('state', key)).toBe(false);
});

test('an earlier version is named as the reason', async () => {
  const { ask } = await twoProcesses(undefined);
  expect(await ask()).toMatchObject({
    code: 'earlier_version',
    message: expect.stringContaining('s3d on c is an earlier version') as string,
  });
});

test('an order that got no answer is withdrawn', async () => {
  const { clock, replaceOwn, ask, host } = await twoProcesses('first');
  expect(await ask()).toMatchObject({ code: 'no_answer' });
  host.start();
  await clock.advance(5000);
  expect(replaceOwn).not.toHaveBeenCalled();
});

test.each([
  ['has expired', 'first', -1],
  ['is for an earlier start', 'earlier', 10_000],
])('an order that %s marks nothing, and is in the way of no other', async (_, owner, leftMs) => {
  const { clock, state, replaceOwn, ask, host } = await twoProcesses('first');
  const old = { token: 't', owner, expiresMs: clock.nowMs() + leftMs, allowsSystemDisk: true };
  await state.set('state', key, encodeRecord(1, old));
  host.start();
  await clock.advance(11_000);
  expect(replaceOwn).not.toHaveBeenCalled();
  expect(await ask()).toEqual(done);
});

test('a disk is added by the process of the named node, and only by the start that has recorded it', async () => {
  const clock = new ManualClock();
  const state = new MemoryState();
  state.timeMs = () => clock.nowMs();
  const added = { host: 'c', path: '/mnt/e', node: 9, warnings: [] };
  const change = { verb: 'add', node: 3, path: '/mnt/e', allowsSystemDisk: false } as const;
  const takers: unknown[] = [];
  const open = (id: number): DiskOrders => {
    const disks = {
      directories: [{ ...disk, id, requiresMark: true }],
      failed: [],
      startId: '',
      onChange: () => undefined,
    };
    const changeOwn = async (given: object) => {
      takers.push([id, given]);
      return added;
    };
    const orders = new DiskOrders({
      state,
      disks,
      replaceOwn: vi.fn(),
      changeOwn,
      logger: quietLogger,
      clock,
    });
    onTestFinished(() => orders.close());
    orders.start();
    return orders;
  };
  const gateway = open(1);
  open(3);
  const ask = async (recordedMs: number): Promise<unknown> => {
    const row = encodeRecord(1, { ...disk, version: '', startedMs: recordedMs });
    await state.set('state', Buffer.from('directory/node/3'), row);
    const outcome = gateway.change(change).catch((error: unknown) => error);
    for (let step = 0; step < 50; step++) await clock.advance(500);
    return outcome;
  };
  expect(await ask(processStartMs() - 1)).toMatchObject({ code: 'no_answer' });
  expect(await ask(processStartMs())).toEqual(added);
  expect(takers).toEqual([[3, change]]);
});
