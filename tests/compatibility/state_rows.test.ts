/**
 * Compares the rows of table `state` with state_rows.json, which has the keys and values that released versions write.
 * An entry of that file never changes. A new row or field gets a new one. The engine's rows are recorded beside it.
 */
import { readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { UsedKeys } from '../../control/apply/used_keys.ts';
import type { Declaration } from '../../control/apply/declaration.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import { leftPairRow } from '../../control/sites/earlier_pair.ts';
import { heardRow, sequenceRow } from '../../control/sites/sequence.ts';
import { receiptRows } from '../../backend/engine/rows/receipt_rows.ts';
import { challengeRow } from '../../control/sites/address_proof.ts';
import { progressRow as pairProgressRow } from '../../control/sites/progress.ts';
import { placeRow } from '../../backend/engine/place.ts';
import { pairRow } from '../../backend/engine/paired_buckets.ts';
import { Checksums } from '../../backend/content/checksums/checksums.ts';
import { KeyRegister } from '../../backend/content/encryption/key_register.ts';
import * as watches from '../../backend/engine/watches/rows.ts';
import { auditProgressRow } from '../../backend/distributed/audit/audit_progress.ts';
import { removalOperation } from '../../backend/distributed/audit/removal_queue.ts';
import { decodeEpochRow, Epochs } from '../../backend/distributed/epochs.ts';
import type { ContentLayout } from '../../backend/distributed/locator.ts';
import { decodeMembers, encodeMembers, membersKey } from '../../backend/distributed/members/members.ts';
import { recodeRow } from '../../backend/distributed/recode/recode_row.ts';
import { hostListRow } from '../../provision/volumes/cluster/host_list_row.ts';
import { formerFilesRow, recodedFilesRow } from '../../backend/distributed/former_files.ts';
import { rebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';
import {
  decodePosition,
  encodePosition,
  positionKey,
} from '../../backend/distributed/repair/node_position.ts';
import {
  isRebalanceStopped,
  readScrubOrder,
  setRebalanceStopped,
  writeScrubOrder,
} from '../../backend/distributed/repair/operator_rows.ts';
import { walkRow } from '../../backend/distributed/repair/log_walk.ts';
import { roundRow } from '../../backend/distributed/repair/repair_round.ts';
import {
  cursorRow,
  decodeWanted,
  notBegun,
  scanWanted,
} from '../../backend/distributed/repair/scan_cursor.ts';
import { fullNodesInTheWay, Room } from '../../backend/distributed/transfer/full_nodes.ts';
import {
  crowdedOperation,
  repairOperation,
  repairRows,
} from '../../backend/distributed/transfer/repair_rows.ts';
import {
  decodeRetiredKey,
  retiredRows,
  retireOperation,
} from '../../backend/distributed/transfer/retired_rows.ts';
import * as fileScrub from '../../backend/filesystem/scrub/rows.ts';
import { FactsCache } from '../../backend/filesystem/served_directory/file_facts.ts';
import { HiddenIndex } from '../../backend/filesystem/served_directory/hidden_index.ts';
import { MadeDirectories } from '../../backend/filesystem/served_directory/made_directories.ts';
import { readJobOrders, writeJobPause, writeJobRequest } from '../../backend/jobs/job_rows.ts';
import { Lease } from '../../backend/jobs/lease.ts';
import {
  diskBuckets,
  diskStore,
  diskUsers,
  freedKeys,
  freeOrder,
} from '../../backend/migration/disks/rows.ts';
import { migrationRows, ROWS, settingOf, storeMigration } from '../../backend/migration/rows.ts';
import { incidentRow } from '../../backend/notifications/incidents.ts';
import {
  deadLetterPrefix,
  deadLetters,
  queuedEvents,
  queueKey,
} from '../../backend/notifications/queue_rows.ts';
import { limitsRow, useRows } from '../../backend/rate_limits/rows.ts';
import { remoteRows, sharerRows } from '../../backend/remotes/remote_rows.ts';
import { auditReportRow } from '../../backend/state/audit_report.ts';
import { readBackups, recordBackup } from '../../backend/state/backup_rows.ts';
import { Lineage } from '../../backend/state/lineage.ts';
import { movedRow, recodedRow } from '../../backend/state/moved_row.ts';
import type { Row } from '../../backend/state/state_rows.ts';
import { uploadSizes } from '../../backend/quotas/upload_sizes.ts';
import { decodeUsage, deltaKey, encodeUsage, totalKey } from '../../backend/state/usage_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger as logger } from '../../base/testing/quiet_logger.ts';
import type { Operation } from '../../s3db/database.ts';
import * as locks from '../../s3db/locks/lock_rows.ts';
import { leftBehindRow } from '../../backend/state/left_behind.ts';
import { givenUpNodesRow } from '../../server/cluster/old_state/halves.ts';
import { publishDirectories, viewDirectories } from '../../server/disks/directory_rows.ts';
import { removalRows } from '../../server/cluster/disk_changes/remove_disk.ts';
import { DiskOrders } from '../../server/disks/disk_orders.ts';
import { publishFailedDisks, readFailedDisks } from '../../server/disks/failed_disk_rows.ts';
import type { OwnDisks } from '../../server/disks/own_disks.ts';
import { scheduleRow } from '../../backend/backups/schedule_row.ts';
import { fileRows } from '../../server/recovery_file/rows.ts';
import * as history from '../../server/history/rows.ts';
import { Shutdown } from '../../server/process/shutdown.ts';
import type { LineageMark, MarkChange } from '../../shards/shard_client.ts';
import { dialectRow } from '../../backend/state/dialect_row.ts';

vi.mock('node:crypto', async (original) => ({ ...(await original()), randomUUID: () => 'token' }));
vi.mock('node:fs/promises', async (original) => ({
  ...(await original()),
  stat: async () => ({ dev: 2049 }),
}));
vi.mock('../../server/version.ts', () => ({ readVersion: async () => '1.0.0' }));
vi.mock('../../base/files/free_space.ts', () => ({ diskOf: async () => ({ sizeBytes: 2 ** 40 }) }));

/** A key with percent-escapes for the bytes that can't be printed, and a value in hexadecimal digits. */
type Recorded = readonly [key: string, value: string];

const recorded = JSON.parse(readFileSync(new URL('state_rows.json', import.meta.url), 'utf8')) as Record<
  string,
  Recorded[]
>;
const timeMs = 1_700_000_000_000;
const id = filled(32);
const epoch = 0x6300_0000_0000_0001n;

function filled(count: number): Uint8Array {
  return new Uint8Array(count).fill(0x41 + (count % 26));
}

function recordOf({ key, value }: Row): Recorded {
  const escape = (byte: number): string =>
    byte > 32 && byte < 127 && byte !== 37
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).padStart(2, '0')}`;
  return [Array.from(key, escape).join(''), Buffer.from(value).toString('hex')];
}

function rowsOf(name: string): Row[] {
  return (recorded[name] ?? expect.unreachable(`'${name}' is not recorded`)).map(([key, value]) => ({
    key: Buffer.from(
      key.replace(/%../g, (code) => String.fromCharCode(parseInt(code.slice(1), 16))),
      'latin1',
    ),
    value: new Uint8Array(Buffer.from(value, 'hex')),
  }));
}

function rowOf(name: string): Row {
  return rowsOf(name)[0] ?? expect.unreachable(`'${name}' has no row`);
}

async function stateOf(name: string): Promise<MemoryState> {
  const state = new MemoryState();
  for (const { key, value } of rowsOf(name)) await state.set('state', key, value);
  return state;
}

/** Expects that these rows, puts or all rows of a state are the recorded ones. */
async function expectRows(name: string, written: MemoryState | readonly (Row | Operation)[]): Promise<void> {
  const all = { table: 'state', prefix: new Uint8Array(), limit: 100 } as const;
  const rows = written instanceof MemoryState ? (await written.scan(all)).items : written;
  const found = rows.flatMap((row) => ('value' in row ? [recordOf(row)] : []));
  expect(found).toEqual(recorded[name]);
}

/** Tests both directions of a codec with each of the named values. */
function testCodec<T>(
  row: { key: Uint8Array; encode: (value: T) => Uint8Array; decode: (bytes: Uint8Array) => T },
  values: Record<string, NoInfer<T>>,
): void {
  test.each(Object.entries(values))('%s', async (name, value) => {
    await expectRows(name, [{ key: row.key, value: row.encode(value) }]);
    expect(row.decode(rowOf(name).value)).toEqual(value);
  });
}

describe('rows of the whole store', () => {
  const report = { finishedMs: timeMs, shards: 900, orphans: 30, deleted: 2 };
  testCodec(dialectRow, { dialect: { name: 'minio', changedMs: timeMs } });
  testCodec(givenUpNodesRow, { 'given-up nodes': { nodes: [2, 3] } });
  testCodec(leftBehindRow, { 'nodes left behind': { nodes: [2, 3], atMs: 7, database: 'ab' } });
  testCodec(auditReportRow, {
    'audit report': { ...report, awaitingApproval: [] },
    'audit report that awaits approval': {
      ...report,
      awaitingApproval: [{ node: 3, orphans: 28, shards: 300 }],
    },
  });
  testCodec(
    { key: totalKey(filled(16)), encode: encodeUsage, decode: decodeUsage },
    { 'usage total': { bucket: 'photos', bytes: 2 ** 40, versions: 7 } },
  );
  testCodec(
    { key: deltaKey(filled(16), filled(8)), encode: encodeUsage, decode: decodeUsage },
    { 'usage change': { bucket: 'photos', bytes: -5, versions: -1 } },
  );
  testCodec(
    { key: totalKey(filled(16), 'parts'), encode: encodeUsage, decode: decodeUsage },
    { 'total of parts': { bucket: 'photos', bytes: 2 ** 40, versions: 7 } },
  );
  testCodec(
    { key: deltaKey(filled(16), filled(8), 'parts'), encode: encodeUsage, decode: decodeUsage },
    { 'change of parts': { bucket: 'photos', bytes: -5, versions: -1 } },
  );
  testCodec(uploadSizes.at(filled(16), Buffer.of(3)), {
    'size of an upload': { bucketId: filled(1), bucket: 'photos', uploadKey: filled(2), bytes: 5, parts: 1 },
  });
  testCodec(queuedEvents.withKey(queueKey('hook', { atMs: timeMs, unique: filled(8) })), {
    'queued event': { body: '{"Records":[]}' },
    'resent event': { body: '{}', id: 'ab' },
  });
  testCodec(deadLetters.withKey(deadLetterPrefix('hook', '018bcfe568004949494949494949')), {
    'refused event': { body: '{}', reason: 'no', refusedMs: timeMs },
  });
  testCodec(incidentRow('dropped'), { 'incident of events': { destination: 'hook', atMs: timeMs } });
  testCodec(recodedRow, { 'space of recoded content': { backupMs: timeMs, bytes: 2 ** 40, isFull: true } });
  testCodec(movedRow, { 'space of moved content': { backupMs: timeMs, bytes: 2 ** 40, isFull: true } });

  test('backup', async () => {
    await expectRows('backup', recordBackup({ createdMs: timeMs, index: 77 }, []));
    expect(await readBackups(await stateOf('backup'))).toEqual([{ createdMs: timeMs, index: 77 }]);
  });

  test('lineage', async () => {
    const open = (state: MemoryState): Lineage =>
      new Lineage({ state, clock: { nowMs: () => timeMs }, randomBytes: filled, logger });
    let mark: LineageMark | undefined;
    const store = {
      id: 3,
      name: 'node 3',
      isEmpty: async () => true,
      mark: async (change?: MarkChange) => (mark = change?.to ?? mark),
    };
    const state = new MemoryState();
    await open(state).compare([store]);
    await open(state).compare([store], { raise: true });
    await expectRows('lineage', state);
    expect(await open(await stateOf('lineage')).confirms(store)).toBe(true);
    mark = { lineage: 'other', point: 1n };
    await open(state).compare([store]);
    await expectRows('halted lineage', state);
    await open(state).resume([store]);
    await expectRows('resumed lineage', state);
    expect(await open(await stateOf('resumed lineage')).lastDecision()).toBe('other');
  });

  test('orders for jobs', async () => {
    const state = new MemoryState();
    await writeJobPause(state, 'gc', true);
    await writeJobRequest(state, 'lifecycle', 'r1');
    await expectRows('orders for jobs', state);
    expect(await readJobOrders(await stateOf('orders for jobs'))).toEqual({
      paused: new Set(['gc']),
      requests: new Map([['lifecycle', '01a1626964627231']]),
    });
  });

  test('lease', async () => {
    const state = new MemoryState();
    const lease = new Lease({
      state,
      key: Buffer.from('repair-lease'),
      leaseMs: 1000,
      holder: 'a',
      logger,
      randomBytes: filled,
    });
    await lease.keep();
    await expectRows('lease', state);
    lease.askForHelp(true);
    await lease.keep();
    await expectRows('lease that asks for help', state);
  });

  test('master keys', async () => {
    const state = new MemoryState();
    const register = new KeyRegister({ state, randomBytes: filled });
    const keys = (['rest', 'rest', 'kms'] as const).map((use, at) => ({
      use,
      id: `k${at}`,
      fingerprint: filled(8),
    }));
    await register.activate(keys);
    for (const key of keys) await register.use(key);
    const marked = await register.mark((await register.read()).replaced()[0] ?? expect.unreachable());
    await expectRows('master keys', state);
    await register.retire(marked ?? expect.unreachable());
    await expectRows('retired master key', state);
    const read = async (name: string) =>
      new KeyRegister({ state: await stateOf(name), randomBytes: filled }).read();
    expect((await read('master keys')).history).toEqual(keys);
    expect((await read('master keys')).needed.map(({ standing }) => standing)).toEqual([
      'usable',
      'retiring',
      'usable',
    ]);
    expect((await read('retired master key')).needed).toMatchObject([keys[2], keys[1]]);
  });

  test('master keys in Vault', async () => {
    const state = new MemoryState();
    const register = new KeyRegister({ state, randomBytes: filled });
    const key = { use: 'rest', id: 'k', fingerprint: filled(8), vaultKey: 'v' } as const;
    await register.activate([key]);
    await register.use({ ...key, probe: 'vault:v1:p' });
    await expectRows('master keys in Vault', state);
    const read = await new KeyRegister({
      state: await stateOf('master keys in Vault'),
      randomBytes: filled,
    }).read();
    expect([read.history, read.needed]).toMatchObject([[key], [{ ...key, probe: 'vault:v1:p' }]]);
  });

  test('declared key', async () => {
    const state = new MemoryState();
    const declaration = { users: { ann: { keys: [{ access_key_id: 'id', secret_access_key: 'secret' }] } } };
    await (
      await UsedKeys.read(declaration as unknown as Declaration, { state, clusterSecret: filled(32) })
    ).noteAll();
    await expectRows('declared key', state);
  });

  const lease = { id: 'r', owner: 'ann', nonce: 'n', ttlMs: 5000, expiresMs: timeMs };
  testCodec(
    {
      key: locks.lockKey('a'),
      encode: (row) => locks.encodeLock(row) ?? expect.unreachable(),
      decode: locks.decodeLock,
    },
    {
      'held lock': { holder: { ...lease, token: 4 }, waiters: [] },
      'awaited lock': { holder: undefined, waiters: [lease] },
    },
  );
  testCodec(
    { key: locks.counterKey('a'), encode: locks.encodeCounter, decode: locks.decodeCounter },
    { 'lock token': 4 },
  );
});

describe('rows of shard nodes', () => {
  const member = { id: 1, host: 'a', port: 9991, weight: 1.5, state: 'draining', sinceVersion: 2 } as const;
  testCodec(
    { key: membersKey, encode: encodeMembers, decode: decodeMembers },
    {
      members: { version: 3, members: [member] },
      'members in sets': { version: 3, members: [{ ...member, set: 0 }], setSize: 3 },
      'members with codes': {
        version: 3,
        members: [member],
        isBalanced: true,
        codes: {
          current: { data: 4, parity: 2 },
          sinceVersion: 3,
          former: [{ data: 3, parity: 2 }],
          recoded: [{ data: 2, parity: 2 }],
        },
      },
      'members in zones': {
        version: 3,
        members: [{ ...member, zone: 'z', capacityBytes: 2 ** 40 }],
        isBalanced: true,
        unitBytes: 2 ** 39,
      },
    },
  );
  const firstReplica = { id: 1, port: 6660, raftPort: 7660, node: 0 };
  testCodec(hostListRow, {
    'hosts of s3d server': {
      ...{ version: 2, count: 4, code: { data: 2, parity: 2 }, hadMounts: true },
      hosts: [
        {
          ...{ host: 'a', port: 9000, disks: [{ path: '/d', node: 0, port: 7700, state: 'member' }] },
          replicas: [firstReplica, { ...firstReplica, id: 4, beside: 0 }],
        },
      ],
    },
  });
  const recode = { sinceVersion: 3, isDone: false, versions: 7, bytes: 2 ** 40 };
  testCodec(formerFilesRow, { 'former files': {} });
  testCodec(recodedFilesRow, { 'recoded files': { endedMs: 1_800_000_000_000 } });
  testCodec(recodeRow, {
    'recode request': recode,
    'recode in a pass': {
      ...recode,
      left: 1,
      problem: 'p',
      waiting: 'w',
      pass: { isFenced: true, table: 'versions', after: filled(2), checked: 9, hasFound: true, left: 2 },
    },
  });
  testCodec(
    { key: positionKey(3), encode: encodePosition, decode: decodePosition },
    {
      'node position': { logId: filled(16), end: { segment: 4, offset: 70_000 }, isStopped: true, starts: 2 },
    },
  );

  const audit = {
    node: 3,
    startedMs: timeMs,
    since: epoch,
    decision: 'd',
    shards: 9,
    orphans: 2,
    deleted: 1,
  };
  const nodes = [{ node: 1, since: epoch, fullMs: timeMs }];
  testCodec(auditProgressRow, {
    'audit progress': {
      nodes,
      audits: [
        { ...audit, mode: 'usual', stage: 'counting', at: undefined },
        { ...audit, mode: 'approved', stage: 'deleting', at: { contentId: id, index: 2 } },
      ],
    },
  });

  const request = { node: 3, why: 'w', isMissed: false };
  testCodec(cursorRow, {
    'scan that has not begun': notBegun,
    'narrow scan': { ...notBegun, at: id, narrow: { resumeAt: undefined } },
    'scan with all fields': {
      finishedMs: timeMs,
      at: id,
      again: filled(33),
      until: filled(34),
      requests: [request, { ...request, isMissed: true, isLoss: true }],
      domains: { name: 'n', isCovered: true },
      begunMs: timeMs + 1,
      narrow: { resumeAt: filled(35) },
    },
  });

  const pass = {
    goal: 'g',
    reasons: [],
    fenced: false,
    at: undefined,
    startedMs: 1,
    finishedMs: 2,
    passStartedMs: 3,
    waiting: 4,
    passMoved: 5,
    passMovedBytes: 6,
    movedObjects: 7,
    movedBytes: 8,
    passedOver: [],
  };
  testCodec(rebalanceRow, {
    'ended rebalancing': pass,
    'rebalancing with an estimate': { ...pass, at: id, ahead: { objects: 1, bytes: 2, until: filled(33) } },
    'rebalancing with all fields': {
      ...pass,
      reasons: [{ node: 3, why: 'down' }],
      membersVersion: 9,
      fenced: true,
      at: id,
      holding: 10,
      passedOver: [{ node: 2, shardBytes: 11 }],
      ahead: {
        objects: 12,
        bytes: 13,
        until: undefined,
        transfers: [
          { from: null, to: 1, shards: 14 },
          { from: 0, to: 1, shards: 15 },
        ],
      },
      lap: {
        id: 'l',
        number: 1,
        next: 2,
        cursors: [id, undefined],
        down: [3],
        awaited: [2],
        found: { objects: 16, bytes: 17 },
        later: { objects: 18, bytes: 19 },
      },
    },
  });

  test('epoch', async () => {
    const state = new MemoryState();
    const clock = new ManualClock();
    clock.nowMs = () => timeMs;
    const epochs = Epochs.open({ state, clock, logger, holder: 'a', randomBytes: filled, leaseMs: 60_000 });
    onTestFinished(() => epochs.close());
    await epochs.acquire();
    await expectRows('epoch', state);
    await clock.advance(25_000);
    await expectRows('renewed epoch', state);
    expect(decodeEpochRow(rowOf('epoch').value)).toMatchObject({
      holder: 'a',
      startedMs: timeMs,
      leaseMs: 60_000,
      membersVersion: 0,
    });
  });

  test('repairs', async () => {
    const content = { contentId: id, parity: 3 } as ContentLayout;
    const locator = filled(5);
    await expectRows('repairs', [
      repairOperation(content, { locator, missing: [4, 1] }),
      crowdedOperation(content, locator),
    ]);
    expect(rowsOf('repairs').map(({ value }) => repairRows.decode(value))).toEqual([
      { locator, missing: [1, 4] },
      { locator, missing: [] },
    ]);
  });

  test('repair round', async () => {
    const state = new MemoryState();
    const round = {
      id: 'r',
      levels: [0, 1],
      fromSpare: 2,
      toSpare: 3,
      open: [5, 63],
      nextSpare: 256,
      waiting: 4,
    };
    await roundRow.write(state, round);
    await expectRows('repair round', state);
    expect(await roundRow.read(await stateOf('repair round'))).toEqual(round);
  });

  test('repair walk', async () => {
    const state = new MemoryState();
    const walk = { round: 'r', node: 2, segment: 3, offset: 256 };
    await walkRow.write(state, walk);
    await expectRows('repair walk', state);
    expect(await walkRow.read(await stateOf('repair walk'))).toEqual(walk);
  });

  test('requests for a scan', async () => {
    const wanted = { node: 3, why: 'its disk was empty', nonce: filled(8) };
    await expectRows(
      'requests for a scan',
      [wanted, { ...wanted, isLoss: true }, { ...wanted, isForLater: true }].map(scanWanted),
    );
    const plain = { ...request, why: wanted.why };
    expect(rowsOf('requests for a scan').map(decodeWanted)).toEqual([
      plain,
      { ...plain, isLoss: true },
      plain,
    ]);
  });

  test('full nodes', async () => {
    const state = new MemoryState();
    const job = new Room('repair', { state, nodes: () => [], clock: new ManualClock(), logger });
    job.waitFor([{ id: 4 }, { id: 2 }]);
    await job.publish({ isPassOver: true });
    await expectRows('full nodes', state);
    expect(await fullNodesInTheWay(await stateOf('full nodes'))).toEqual([2, 4]);
  });

  test('shards to delete', async () => {
    const shard = { contentId: id, index: 2, node: 300 };
    const values = [
      { retiredMs: timeMs, epoch },
      { retiredMs: timeMs, epoch: undefined },
    ];
    await expectRows(
      'retired shards',
      values.map((value) => retireOperation(shard, value)),
    );
    expect(rowsOf('retired shards').map(({ value }) => retiredRows.decode(value))).toEqual(values);
    expect(decodeRetiredKey(rowOf('retired shards').key)).toEqual(shard);
    await expectRows('removal', [removalOperation(shard)]);
  });

  test("operators' orders", async () => {
    const state = new MemoryState();
    await setRebalanceStopped(state, true);
    await writeScrubOrder(state, { isPaused: true, request: 'r1' });
    await expectRows("operators' orders", state);
    expect(await isRebalanceStopped(await stateOf("operators' orders"))).toBe(true);
    expect(await readScrubOrder(await stateOf("operators' orders"))).toEqual({
      isPaused: true,
      request: 'r1',
    });
  });

  test('rows of earlier versions', () => {
    expect(decodeEpochRow(rowOf('epoch of version 1').value)).toMatchObject({
      holder: 'a',
      startedMs: timeMs,
      leaseMs: 1_800_000,
      membersVersion: 0,
    });
    expect(auditProgressRow.decode(rowOf('early audit progress').value)).toEqual({ nodes, audits: [] });
    expect(auditReportRow.decode(rowOf('early audit report').value)).toMatchObject({
      deleted: 2,
      awaitingApproval: [],
    });
    expect(rowsOf('early scans').map(({ value }) => cursorRow.decode(value))).toEqual([
      { ...notBegun, finishedMs: timeMs, at: id },
      { ...notBegun, finishedMs: timeMs, requests: [request] },
    ]);
    expect(decodeWanted(rowOf('early request for a scan'))).toEqual({ ...request, why: 'it asked for it' });
    expect(rebalanceRow.decode(rowOf('early rebalancing').value)).toEqual(pass);
  });
});

describe('rows of disks', () => {
  const place = { role: 'node', id: 3, host: 'c', path: '/mnt/b' } as const;
  const other = { ...place, role: 'db', path: '/mnt/a' } as const;
  const failed = { ...place, state: 'missing', reason: 'no mark' } as const;
  const disks = {
    directories: [place, other],
    failed: [failed],
    startId: 'first',
    onChange: () => undefined,
  } as unknown as OwnDisks;

  async function published(publish: typeof publishDirectories, rows: number): Promise<MemoryState> {
    const state = new MemoryState();
    const shutdown = new Shutdown(logger);
    publish({ shutdown, logger }, { state, disks });
    await expect.poll(() => state.rows.size).toBe(rows);
    await shutdown.close(1000);
    return state;
  }

  test('directories', async () => {
    vi.stubGlobal('performance', { now: performance.now.bind(performance), timeOrigin: timeMs });
    onTestFinished(() => void vi.unstubAllGlobals());
    await expectRows('directories', await published(publishDirectories, 2));
    const process = { version: '1.0.0', startedMs: timeMs };
    expect(await viewDirectories({ state: await stateOf('directories'), disks })()).toEqual([
      { ...other, ...process, device: 2049, sizeBytes: 2 ** 40 },
      { ...place, ...process },
    ]);
  });

  test('disk removals', async () => {
    const removals = [undefined, 'o'].map((obstacle) => ({ host: 'c', path: '/b', nodes: [3], obstacle }));
    await expectRows(
      'disk removals',
      removals.map((one) => removalRows.at('c/b').put(one)),
    );
    expect(rowsOf('disk removals').map(({ value }) => removalRows.decode(value))).toEqual(removals);
  });

  test('member of an added disk', async () => {
    const member = { id: 4, host: 'c', port: 1, weight: 1, state: 'active', sinceVersion: 2 } as const;
    const set = { version: 2, members: [{ ...member, certifiedAs: 3 }] };
    await expectRows('member of an added disk', [{ key: membersKey, value: encodeMembers(set) }]);
    expect(decodeMembers(rowOf('member of an added disk').value)).toEqual(set);
  });

  test('failed disk', async () => {
    await expectRows('failed disk', await published(publishFailedDisks, 1));
    expect(await readFailedDisks(await stateOf('failed disk'))).toEqual([{ ...failed, owner: 'first' }]);
    expect(await readFailedDisks(await stateOf('early failed disk'))).toEqual([failed]);
  });

  const done = { path: '/mnt', marked: ['/mnt/b'], unchanged: [], warnings: ['w'] };
  test.each([
    ['followed disk order', async () => done],
    ['refused disk order', () => Promise.reject(new ControlRefusedError('system_disk', 'not mounted'))],
  ])('%s', async (name, replaceOwn) => {
    const state = await stateOf('failed disk');
    state.timeMs = () => timeMs;
    const batch = vi.spyOn(state, 'batch');
    const clock = new ManualClock();
    const host = new DiskOrders({ state, disks, replaceOwn, changeOwn: vi.fn(), logger, clock });
    const gateway = new DiskOrders({
      state,
      disks: { directories: [], failed: [], startId: '', onChange: () => undefined },
      replaceOwn,
      changeOwn: vi.fn(),
      logger,
      clock,
    });
    onTestFinished(() => host.close());
    host.start();
    const outcome = gateway
      .replace({ role: 'node', id: 3, allowsSystemDisk: true })
      .catch((error: unknown) => error);
    for (let step = 0; step < 10; step++) await clock.advance(500);
    expect(await outcome).toEqual(await replaceOwn().catch((error: unknown) => error));
    await expectRows(
      name,
      batch.mock.calls.flatMap(([{ operations }]) => operations),
    );
  });
});

describe('rows of served directories', () => {
  test('facts of files', async () => {
    const state = new MemoryState();
    const cache = new FactsCache({
      state,
      checksums: await Checksums.load(),
      clock: () => timeMs,
      bucket: 'b',
    });
    const stamp = { inode: 5n, sizeBytes: 6, mtimeNs: 7n, ctimeNs: 8n };
    const metadata = { system: {}, user: { a: 'b' } };
    await cache.remember('plain', stamp, { etag: 'e', metadata });
    await cache.remember('parts', stamp, {
      etag: 'e-1',
      metadata,
      checksum: { algorithm: 'CRC32', type: 'FULL_OBJECT', value: 'AAAAAA==' },
      parts: [],
    });
    await expectRows('facts of files', state);
  });

  test('made directory and hidden key', async () => {
    const state = new MemoryState();
    const directory = { path: ['x', 'y'], identity: '1:2' };
    await new MadeDirectories(state, 'b').note([directory]);
    await new HiddenIndex(state, 'b').add('a//b');
    await expectRows('made directory and hidden key', state);
    expect(
      await new MadeDirectories(await stateOf('made directory and hidden key'), 'b').has(directory),
    ).toBe(true);
  });
});

describe('rows of remotes and migrations', () => {
  const remote = { endpoint: 'https://a', region: 'r', accessKeyId: 'id', sealedSecret: filled(4) };
  testCodec(remoteRows.at('old'), {
    remote: { ...remote, ca: undefined, bytesPerSecond: undefined },
    'remote with all fields': { ...remote, ca: 'PEM', bytesPerSecond: 1000 },
  });
  testCodec(sharerRows.at('old'), { 'sharers of bandwidth': { sharers: [{ id: 'p', atMs: timeMs + 0.5 }] } });
  testCodec(limitsRow, {
    'rate limits': {
      limits: [
        { kind: 'account', accountId: 'a', name: 'a', requestsPerSecond: 10 },
        { kind: 'user', accountId: 'a', name: 'Ann', bytesPerSecond: 2 ** 40 },
        { kind: 'bucket', accountId: 'a', name: 'b', requestsPerSecond: 1, bytesPerSecond: 16384 },
      ],
    },
  });
  const [requests, bytes] = [
    { perSecond: 9.5, wantsMore: true },
    { perSecond: 0, wantsMore: false },
  ];
  testCodec(useRows.at('g'), {
    'rate use': { atMs: timeMs, tenants: [{ key: 'bucket:b', requests, bytes }] },
  });

  const migration = {
    id: 'm',
    remote: 'old',
    bucket: 'b',
    bucketId: filled(16),
    phase: 'copy',
    step: 'versions',
    cursor: 'c',
    revision: 1,
    isPaused: false,
    startedMs: timeMs,
    versions: 2,
    bytes: 3,
    checked: 4,
    problems: 5,
    error: undefined,
    lifecycle: undefined,
    listed: undefined,
    ahead: undefined,
    pace: undefined,
    proof: undefined,
    left: undefined,
    sweep: undefined,
    swept: undefined,
    notes: [],
  } as const;
  test.each([
    ['migration', migration],
    [
      'paused migration with all fields',
      { ...migration, isPaused: true, error: 'e', lifecycle: 'l', notes: ['n'] },
    ],
  ])('%s', async (name, row) => {
    await expectRows(name, storeMigration(row));
    expect((await migrationRows.at('b').find(await stateOf(name)))?.row).toEqual(row);
  });

  const listed = { versions: 6, bytes: 7 };
  testCodec(migrationRows.at('b'), {
    'migration that counts its source': { ...migration, listed: { ...listed, cursor: 'd' } },
    'migration with a total': {
      ...migration,
      listed,
      ahead: { versions: 8, bytes: 9 },
      pace: { work: 1.5, ms: 10 },
    },
  });

  const proof = { digest: filled(32), sinceMs: timeMs };
  testCodec(migrationRows.at('b'), {
    'migration with a proof': { ...migration, proof },
    'finished migration with a proof': { ...migration, proof: { ...proof, finishedMs: timeMs } },
  });
  const group = {
    set: 's',
    disks: 4,
    absent: [1],
    parity: 2,
    spare: 1,
    versions: 2,
    bytes: 3,
    isTried: true,
  };
  const tally = {
    ...listed,
    parity: 2,
    groups: [group],
    largest: { key: 'k', bytes: 9 },
    isCramped: true,
    obstacle: 'o',
  };
  testCodec(migrationRows.at('b'), {
    'migration with sweeps': {
      ...{ ...migration, left: tally, sweep: { copiesUpTo: 1, cursor: 'e', tally }, swept: listed },
      proof: { ...proof, sum: filled(32) },
    },
  });
  testCodec(ROWS.tombstone(migration, { key: 'k', versionId: 'v' }), {
    'tombstone with a time': { atMs: timeMs, wallMs: timeMs },
  });
  testCodec(freeOrder, { "order to free MinIO's files": { sinceMs: timeMs } });
  testCodec(freedKeys.at('b'), {
    'freed keys': { batches: 2, migration: 'm', pending: [{ key: 'k', stamps: [7] }], bytes: 3 },
  });
  testCodec(diskStore, { "MinIO's disks": { usedMs: timeMs + 0.5, notes: ['n'], isFreed: false } });
  testCodec(diskUsers, {
    "imported users of MinIO's disks": { failure: undefined, notes: ['n'] },
    "unread users of MinIO's disks": { failure: 'f', notes: [] },
  });
  testCodec(diskBuckets.at('b'), {
    "waiting bucket on MinIO's disks": { bucket: 'b', stage: 'waiting', reason: 'r', usedMs: undefined },
    "freed bucket on MinIO's disks": { bucket: 'b', stage: 'freed', reason: undefined, usedMs: timeMs },
  });

  test('setting of a migrating bucket', () => {
    expect(settingOf(migration)).toBe('{"id":"m","remote":"old"}');
    expect(settingOf({ ...migration, isContinued: true })).toBe(
      '{"id":"m","remote":"old","isContinued":true}',
    );
  });

  test('versions of a migration', async () => {
    const name = { key: 'k', versionId: 'v' };
    const problem = { ...name, message: 'differs' };
    await expectRows('link', [ROWS.link(migration, name).put(name)]);
    await expectRows('problem', [ROWS.problem('b', name).put(problem)]);
    await expectRows('marks of a migration', [
      ROWS.arrived(migration, 'k').put({}),
      ROWS.tombstone(migration, name).put({ atMs: undefined, wallMs: undefined }),
      ROWS.newLinks(migration).put({}),
    ]);
    expect(ROWS.link(migration).decode(rowOf('link').value)).toEqual(name);
    expect(ROWS.problem('b').decode(rowOf('problem').value)).toEqual(problem);
  });
});

describe('rows of recovery files and scheduled backups', () => {
  testCodec(fileRows.at('node/0'), {
    'current recovery file': { keyMadeMs: 1, problem: undefined },
    'stale recovery file': { keyMadeMs: 1, problem: 'p' },
  });
  testCodec(scheduleRow, {
    'backup schedule': {
      triedMs: 1,
      hasFailed: false,
      backups: [
        { location: '/b', host: 'a', name: 'n', startedMs: 1, versionId: 'v', isVerified: true },
        { location: '/b', host: 'a', name: 'n', startedMs: 1, versionId: undefined, isVerified: false },
      ],
    },
  });
});

describe('rows of the scrub of files', () => {
  const at = { table: 'versions', key: Uint8Array.of(98, 0, 107), part: 2 } as const;
  const counts = {
    ...{ startedMs: 1, checkedBytes: 2, totalBytes: 3, totalFiles: 4 },
    ...{ damaged: 5, unchecked: 6, uncheckedBefore: 7 },
  };
  const absent = {
    finishedMs: undefined,
    request: undefined,
    at: undefined,
    unlistedFrom: undefined,
    unlistedTo: undefined,
  };
  testCodec(fileScrub.progressRow, {
    'scrub of files': { ...counts, ...absent },
    'scrub of files with all fields': {
      ...counts,
      finishedMs: 8,
      request: 'r',
      at,
      unlistedFrom: at,
      unlistedTo: at,
    },
  });
  testCodec(fileScrub.doubtRow, { 'files in doubt': {} });
});

describe('rows of paired sites', () => {
  const order = { atMs: timeMs, id: 'o', here: 'opening', there: 'fenced' } as const;
  const pair = { remote: 'west', pairedMs: timeMs, deleteVersions: true, readThrough: false, order };
  testCodec(pairRow, {
    'pair of sites': pair,
    'pair of sites whose old versions expire': { ...pair, expireVersionsDays: 7 },
    'pair of sites with all fields': {
      ...pair,
      comparison: { intervalMs: 1000, sampleShare: 0.5 },
      isEnding: true,
    },
  });
  testCodec(placeRow, {
    'place of a site': { disks: { files: '1 2' } },
    'place of a site with all fields': {
      disks: {},
      confirmation: 'c',
      restore: { halt: 'h', decision: 'd' },
    },
  });
  testCodec(challengeRow, { 'challenge for the other site': { sinceMs: timeMs } });
  testCodec(sequenceRow, {
    'sequence number of a site': { number: 7 },
    'sequence number of a site that has gone back': { number: 7, endedLifeMs: timeMs },
  });
  testCodec(receiptRows.at('7'), { 'receipt of a site': { number: 7 } });
  testCodec(heardRow, { 'sequence number of the other site': { number: 7 } });
  testCodec(leftPairRow, { 'pair that the other site has left': { pairedMs: 7 } });
  const life = { sinceMs: timeMs, untilMs: timeMs };
  testCodec(pairProgressRow, {
    'progress of a pair': { json: { pairedMs: timeMs, life, otherLife: life, problems: [], conflicts: [] } },
  });
});

describe('rows of watches', () => {
  testCodec(watches.feedRows.at('f'), { 'feed of watches': { untilMs: timeMs } });
  testCodec(watches.accountRows.at('a'), { 'watched account': { feeds: ['f', 'g'] } });
  testCodec(watches.bucketMarks('f').at('b'), { 'mark of a feed': { name: 'b', account: 'a' } });
  const ofBucket = {
    bucket: 'b',
    bucketId: filled(16),
    account: 'a',
    hadPolicy: false,
    key: '',
    atMs: timeMs,
  };
  const origin = { requestId: 'r', hostId: 'h', principalId: 'p', sourceAddress: 's', userAgent: 'u' };
  const ofObject = { key: 'k', versionId: 'v', sizeBytes: 1, etag: 'e', isUnlisted: true, origin };
  testCodec(watches.changesOf('f'), {
    'watched change of a bucket': { event: 'BucketCreated:*', ...ofBucket },
    'watched change of an object': { event: 'ObjectCreated:Put', ...ofBucket, ...ofObject },
  });
});

describe('rows of the history', () => {
  test('traffic', async () => {
    const traffic = {
      requests: 1,
      clientErrors: 2,
      serverErrors: 3,
      receivedBytes: 4,
      sentBytes: 5,
      latencyMs: { 2.5: 6, 10: 7 },
    };
    const row = { startMs: timeMs, gateway: 'a', traffic };
    await expectRows('traffic', [history.encodeTraffic({ row, id: 'i' })]);
    expect(history.decodeTraffic(rowOf('traffic'))).toEqual(row);
  });

  test('capacity', async () => {
    const capacity = { atMs: timeMs, storedBytes: 1, usedBytes: null, freeBytes: 3 };
    await expectRows('capacity', [history.encodeCapacity(capacity)]);
    expect(history.decodeCapacity(rowOf('capacity'))).toEqual(capacity);
  });

  test('reports of gateways', async () => {
    const report = {
      name: 'a',
      adminUrl: 'https://a',
      servesS3: true,
      atMs: timeMs,
      jobs: [],
      eventTargets: [],
    };
    const reports = [report, { ...report, format: 3 }];
    await expectRows('reports of gateways', reports.map(history.encodeReport));
    expect(rowsOf('reports of gateways').map(history.decodeReport)).toEqual(reports);
  });
});
