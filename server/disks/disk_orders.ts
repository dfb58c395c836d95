import { randomUUID } from 'node:crypto';
import type { DiskChange, DiskReplacement } from '../../admin/cluster/api.ts';
import type { DiskOfProcess, DiskOrder, DiskToAdd } from '../../admin/cluster/cluster_control.ts';
import { ownText } from '../../base/files/text_file.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { decodeRecord, encodeRecord, type RecordFields } from '../../base/bytes/cbor_record.ts';
import { sleep, systemClock, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { essential } from '../../s3db/database.ts';
import { isSame, nameOf } from './directories.ts';
import { readFailedDisks } from './failed_disk_rows.ts';
import type { OwnDisks } from './own_disks.ts';
import { stateKey } from '../../backend/state/keys.ts';
import { deleteRow, putRow, tryBatch, unchanged } from '../../backend/state/state_rows.ts';
import { processStartMs, readDirectories } from './directory_rows.ts';

const version = 1;
const pollMs = 500;
/** Pause of a process without a failed disk. A failure ends it. */
const idleMs = 2000;
const mostNodes = 1000;
/** Time for which an order is valid, and for which its answer is awaited. */
const orderMs = 20_000;
const readMs = 2000;

export type ChangeOrder =
  (DiskToAdd & { readonly verb: 'add' }) | (DiskOfProcess & { readonly verb: 'remove' });

interface DiskOrderOptions {
  readonly state: GlobalState;
  readonly disks: Pick<OwnDisks, 'directories' | 'failed' | 'startId' | 'onChange'>;
  readonly replaceOwn: (order: DiskOrder) => Promise<DiskReplacement>;
  readonly changeOwn: (order: ChangeOrder) => Promise<DiskChange>;
  readonly logger: Logger;
  readonly clock?: Clock;
}

type User = Pick<DiskOrder, 'role' | 'id'>;

/**
 * Carries an order for a disk from any gateway to the disk's process, and the answer back. Both travel in a row of
 * the metadata, because the listener of a shard node is closed while its disk is out of service.
 *
 * An order is carried out at most once, and only while somebody waits for it: it names one start of the process, it
 * expires, and it is taken by a conditional write. So one that a restore brings back marks no disk.
 */
export class DiskOrders {
  readonly #options: DiskOrderOptions;
  readonly #clock: Clock;
  readonly #loop: WorkLoop;

  constructor(options: DiskOrderOptions) {
    const { disks, logger, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#loop = new WorkLoop({
      name: 'the orders for disks',
      clock,
      turn: async () => {
        await this.#followAll();
        return disks.failed.length === 0 ? idleMs : 2 * pollMs;
      },
      failed: (error) => {
        logger.debug({ err: error }, 'could not follow the orders for disks; will retry');
        return 2 * pollMs;
      },
    });
  }

  start(): void {
    this.#options.disks.onChange(() => this.#loop.wake());
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  /**
   * Has the disk's process replace it. A disk of this process needs no metadata.
   * @throws ControlRefusedError
   */
  async replace(order: DiskOrder): Promise<DiskReplacement> {
    const { state, disks, replaceOwn } = this.#options;
    if (disks.directories.some((own) => isSame(own, order))) return replaceOwn(order);
    const disk = (await readFailedDisks(state)).find((one) => isSame(one, order));
    if (disk === undefined) {
      const message = `no running process reports a failed disk of ${nameOf(order)}; if its process has ended, run 's3d disk replace' on its host and start it`;
      throw new ControlRefusedError('disk_in_service', message);
    }
    const byHand = `run 's3d disk replace' for ${disk.path} on that host`;
    if (disk.owner === undefined) {
      const message = `s3d on ${disk.host} is an earlier version, which can't be asked to replace a disk; ${byHand}`;
      throw new ControlRefusedError('earlier_version', message);
    }
    const answer = await this.#send(keyOf(order), {
      fields: { owner: disk.owner, allowsSystemDisk: order.allowsSystemDisk },
      busy: `the disk of ${nameOf(order)} is being replaced already`,
    });
    if (answer?.has('code') === true)
      throw new ControlRefusedError(answer.text('code'), answer.text('message'));
    if (answer?.has('path') !== true) {
      const message = `s3d on ${disk.host} has not answered; check that it runs and try again, or ${byHand}`;
      throw new ControlRefusedError('no_answer', message);
    }
    const lines = (name: string): string[] => (answer.optionalArray(name) ?? []).map(String);
    return {
      path: answer.text('path'),
      marked: lines('marked'),
      unchanged: lines('unchanged'),
      warnings: lines('warnings'),
    };
  }

  /**
   * Has the process of `order.node` add or remove a disk.
   * @throws ControlRefusedError
   */
  async change(order: ChangeOrder): Promise<DiskChange> {
    const { state, disks, changeOwn } = this.#options;
    const node = { role: 'node', id: order.node } as const;
    if (disks.directories.some((own) => isSame(own, node))) return changeOwn(order);
    const process = (await readDirectories(state)).find((one) => isSame(one, node));
    if (process === undefined)
      throw new ControlRefusedError(
        'unknown_member',
        `no process has reported ${nameOf(node)}; check that it runs`,
      );
    const answer = await this.#send(changeKey(node.id), {
      fields: { owner: String(process.startedMs), change: JSON.stringify(order) },
      busy: `another disk of ${process.host} is being changed; try again`,
    });
    if (answer?.has('code') === true)
      throw new ControlRefusedError(answer.text('code'), answer.text('message'));
    if (answer?.has('done') === true) return JSON.parse(answer.text('done')) as DiskChange;
    const message = `s3d on ${process.host} has not answered, so it may or may not have begun; check that it runs, and try again`;
    throw new ControlRefusedError('no_answer', message);
  }

  /** Stores the order, waits for the answer, and deletes the row. Returns the row as it was last seen. */
  async #send(
    key: Uint8Array,
    order: { readonly fields: object; readonly busy: string },
  ): Promise<RecordFields | undefined> {
    const { signal } = this.#loop;
    const busy = new ControlRefusedError('disk_busy', order.busy);
    const earlier = await this.#read(key);
    if (earlier !== undefined && !this.#hasExpired(earlier.fields)) throw busy;
    const token = randomUUID();
    const expiresMs = Math.ceil(this.#options.state.timeMs() ?? 0) + orderMs;
    const to = encodeRecord(version, { token, expiresMs, ...order.fields });
    if (!(await this.#swap(key, { from: earlier?.value, to }))) throw busy;
    for (const endMs = this.#clock.monotonicMs() + orderMs; ;) {
      await sleep(pollMs, { clock: this.#clock, signal });
      const row = await this.#read(key);
      if (row?.fields.text('token') !== token) return undefined;
      const isOver =
        ['code', 'path', 'done'].some((name) => row.fields.has(name)) || this.#clock.monotonicMs() > endMs;
      if (isOver && (await this.#swap(key, { from: row.value, to: undefined }))) return row.fields;
      signal.throwIfAborted();
    }
  }

  async #followAll(): Promise<void> {
    const { state, disks, replaceOwn, changeOwn } = this.#options;
    for (const { role, id } of disks.failed) {
      await this.#follow(keyOf({ role, id }), {
        owner: disks.startId,
        run: (fields) => replaceOwn({ role, id, allowsSystemDisk: fields.boolean('allowsSystemDisk') }),
      });
    }
    const own = disks.directories.flatMap(({ role, id }) => (role === 'node' ? [changeKey(id)] : []));
    const request = { table: 'state', prefix: stateKey('disk-change/'), limit: mostNodes } as const;
    const { items } = await state.scan(request, { deadlineMs: readMs, signal: this.#loop.signal });
    for (const key of own.filter((one) => items.some((item) => Buffer.compare(item.key, one) === 0))) {
      await this.#follow(key, {
        owner: String(processStartMs()),
        run: async (fields) => ({
          done: JSON.stringify(await changeOwn(JSON.parse(fields.text('change')) as ChangeOrder)),
        }),
      });
    }
  }

  async #follow(
    key: Uint8Array,
    { owner, run }: { readonly owner: string; readonly run: (fields: RecordFields) => Promise<object> },
  ): Promise<void> {
    const row = await this.#read(key);
    if (row === undefined || row.fields.has('isTaken') || this.#hasExpired(row.fields)) return;
    const { fields } = row;
    if (fields.text('owner') !== owner) return;
    const taken = {
      token: fields.text('token'),
      owner,
      expiresMs: fields.integer('expiresMs'),
      ...(fields.has('allowsSystemDisk') && { allowsSystemDisk: fields.boolean('allowsSystemDisk') }),
      isTaken: true,
    };
    const from = encodeRecord(version, taken);
    if (!(await this.#swap(key, { from: row.value, to: from }))) return;
    const answer = await run(fields).catch((error: unknown) => {
      if (error instanceof ControlRefusedError) return { code: error.code, message: error.message };
      this.#options.logger.error({ order: ownText(key), err: error }, 'a disk could not be changed');
      return {
        code: 'disk_unusable',
        message: "the disk could not be changed; the log of the disk's host has the reason",
      };
    });
    await this.#swap(key, { from, to: encodeRecord(version, { ...taken, ...answer }) });
  }

  #hasExpired(fields: RecordFields): boolean {
    return (this.#options.state.timeMs() ?? Infinity) > fields.integer('expiresMs');
  }

  async #read(key: Uint8Array): Promise<{ value: Uint8Array; fields: RecordFields } | undefined> {
    const { signal } = this.#loop;
    const value = await this.#options.state.get('state', key, { deadlineMs: readMs, signal });
    return value && { value, fields: decodeRecord(value, { kind: 'disk order', newest: version }) };
  }

  /** Changes the row if it is still `from`, and returns whether it was. Undefined stands for no row. */
  #swap(key: Uint8Array, { from, to }: Record<'from' | 'to', Uint8Array | undefined>): Promise<boolean> {
    const operations = [to === undefined ? deleteRow(key) : putRow(key, to)];
    const batch = { conditions: [essential, unchanged(key, from)], operations };
    return tryBatch(this.#options.state, batch, { signal: this.#loop.signal });
  }
}

function keyOf({ role, id }: User): Uint8Array {
  return stateKey('disk-order/', `${role}/${id}`);
}

function changeKey(node: number): Uint8Array {
  return stateKey('disk-change/', String(node));
}
