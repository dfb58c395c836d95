import { describe, expect, test, vi } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { RetiredError, SupersededError } from '../../s3db/cluster/bootstrap.ts';
import { ReplicaFailedError } from '../../s3db/driver/driver_errors.ts';
import { LogFailedError } from '../../wal/errors.ts';
import { UsageError } from '../errors.ts';
import { ReopeningNeededError } from './disk_errors.ts';
import { noMark, type Probed } from './probe.ts';
import { Supervisor, type Session } from './supervisor.ts';

const ioError = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', syscall: 'read' });

/** Supervises a directory whose disk and clock the test controls. */
function rig(options: { requiresMark?: boolean; isEssential?: boolean; found?: Probed } = {}) {
  const { requiresMark = true, isEssential = false, found = { volume: 'a' } } = options;
  const clock = new ManualClock();
  const sessions: Session[] = [];
  const closed = vi.fn(async () => undefined);
  const disk = { serving: 0, isAsleep: false };
  const probe = vi.fn(async (): Promise<Probed> => found);
  const open = vi.fn(async (session: Session) => {
    sessions.push(session);
    session.shutdown.add('store', closed);
  });
  const fatal = vi.fn();
  const supervisor = new Supervisor({
    directory: { role: 'node', id: 3, host: 'a', path: '/mnt/d', requiresMark },
    isEssential: () => isEssential,
    isAsleep: () => disk.isAsleep,
    open,
    enter: () => {
      disk.serving++;
      return async () => {
        disk.serving--;
      };
    },
    onChange: () => undefined,
    fatal,
    logger: quietLogger,
    clock,
    probe,
  });
  const pass = async (seconds: number): Promise<void> => {
    await clock.advance(0);
    await clock.advance(seconds * 1000);
  };
  return { supervisor, pass, sessions, closed, disk, probe, open, fatal };
}

test('a directory without its mark is not opened until the mark is there', async () => {
  const { supervisor, pass, probe, open, disk } = rig({ found: noMark });
  await supervisor.start();
  await pass(60);
  expect(supervisor.problem).toBe(noMark);
  expect(open).not.toHaveBeenCalled();
  probe.mockResolvedValue({ volume: 'b' });
  await pass(2);
  expect([supervisor.problem, disk.serving]).toEqual([undefined, 1]);
});

test('without require_mark, an empty directory is a new disk at the start, but never later', async () => {
  const { supervisor, pass, open, closed, disk } = rig({ requiresMark: false, found: noMark });
  await supervisor.start();
  expect(disk.serving).toBe(1);
  await pass(60);
  expect([supervisor.problem?.state, disk.serving]).toEqual(['missing', 0]);
  expect(open).toHaveBeenCalledOnce();
  expect(closed).toHaveBeenCalledOnce();
});

test('a disk that is exchanged between two probes is opened anew', async () => {
  const { supervisor, pass, probe, open, closed } = rig();
  await supervisor.start();
  probe.mockResolvedValue({ volume: 'b' });
  await pass(5);
  expect([open.mock.calls.length, closed.mock.calls.length, supervisor.problem]).toEqual([2, 1, undefined]);
});

test('a disk that hangs gets no second probe, and is used again when it answers', async () => {
  const { supervisor, pass, probe, disk } = rig();
  await supervisor.start();
  const hung = Promise.withResolvers<Probed>();
  probe.mockClear().mockReturnValueOnce(hung.promise);
  await pass(10);
  expect(disk.serving).toBe(1);
  await pass(100);
  expect([supervisor.problem?.state, disk.serving]).toEqual(['hanging', 0]);
  expect(probe).toHaveBeenCalledOnce();
  hung.resolve({ volume: 'a' });
  await pass(3);
  expect([supervisor.problem, disk.serving]).toEqual([undefined, 1]);
});

test('a disk that sleeps is written to only by a check, and is still missed when it is unmounted', async () => {
  const { supervisor, pass, probe, disk } = rig();
  await supervisor.start();
  disk.isAsleep = true;
  probe.mockClear();
  await pass(60);
  expect(probe).not.toHaveBeenCalledWith(expect.anything(), { write: true });
  expect(await supervisor.check()).toBe(true);
  expect(probe).toHaveBeenLastCalledWith(expect.anything(), { write: true });
  probe.mockResolvedValue(noMark);
  await pass(2);
  expect([supervisor.problem, await supervisor.check()]).toEqual([noMark, false]);
});

test('a disk that sleeps has 45 s to answer a check', async () => {
  const { supervisor, pass, probe, disk } = rig();
  await supervisor.start();
  disk.isAsleep = true;
  probe.mockReturnValue(new Promise(() => undefined));
  const checked = supervisor.check();
  await pass(44);
  expect(disk.serving).toBe(1);
  await pass(2);
  expect([await checked, supervisor.problem?.reason]).toEqual([false, 'it has not answered for 45 s']);
});

test('a disk that hangs while it is opened lets the start go on', async () => {
  const { supervisor, pass, probe, open } = rig();
  open.mockImplementation(() => {
    probe.mockReturnValue(new Promise(() => undefined));
    return new Promise(() => undefined);
  });
  const started = supervisor.start();
  await pass(12);
  await started;
  expect(supervisor.problem?.state).toBe('hanging');
  await supervisor.close();
});

test('a lack of file descriptors takes no disk out', async () => {
  const { supervisor, pass, probe, closed } = rig();
  await supervisor.start();
  probe.mockRejectedValue(Object.assign(new Error('too many open files'), { code: 'EMFILE' }));
  await pass(60);
  expect(closed).not.toHaveBeenCalled();
});

test('a disk that passes the probe but cannot be opened is tried ever more rarely, and a new one at once', async () => {
  const { supervisor, pass, probe, open, fatal, disk } = rig();
  const working = open.getMockImplementation()!;
  open.mockRejectedValue(ioError);
  await supervisor.start();
  await pass(1200);
  expect(supervisor.problem).toEqual({ state: 'failing', reason: 'EIO: i/o error, read' });
  expect(open.mock.calls.length).toBeGreaterThan(8);
  expect(open.mock.calls.length).toBeLessThan(14);
  open.mockImplementation(working);
  probe.mockResolvedValue({ volume: 'b' });
  await pass(2);
  expect(disk.serving).toBe(1);
  expect(fatal).not.toHaveBeenCalled();
});

test('a store that fails is closed and opened again', async () => {
  const { supervisor, pass, sessions, closed, disk } = rig();
  await supervisor.start();
  const cause = Object.assign(new Error('EROFS: read-only file system'), { code: 'EROFS' });
  sessions[0]!.fail(new LogFailedError('a write failed', { cause }));
  await pass(0);
  expect(supervisor.problem).toEqual({
    state: 'read-only',
    reason: 'a write failed: EROFS: read-only file system',
  });
  expect([sessions[0]!.signal.aborted, closed.mock.calls.length]).toEqual([true, 1]);
  await pass(3);
  expect([sessions.length, disk.serving]).toEqual([2, 1]);
});

test('the old disk of a replica that was replaced goes out of service alone', async () => {
  const { supervisor, pass, sessions, fatal } = rig();
  await supervisor.start();
  const cause = new RetiredError('move its directory away');
  sessions[0]!.fail(new ReplicaFailedError(`the replica failed: ${cause.message}`, { cause }));
  await pass(0);
  expect(supervisor.problem).toEqual({
    state: 'failing',
    reason: 'the replica failed: move its directory away',
  });
  expect(fatal).not.toHaveBeenCalled();
});

describe('the process ends', () => {
  test.each([new UsageError('a wrong setting'), new TypeError('a bug')])('by %s', async (error) => {
    const { supervisor, open, fatal } = rig();
    open.mockRejectedValue(error);
    await supervisor.start();
    expect(fatal).toHaveBeenCalledExactlyOnceWith(error);
  });

  test('if its only disk vanishes, but not if it hangs', async () => {
    const { supervisor, pass, probe, fatal } = rig({ isEssential: true });
    await supervisor.start();
    const hung = Promise.withResolvers<Probed>();
    probe.mockReturnValueOnce(hung.promise);
    await pass(100);
    expect(fatal).not.toHaveBeenCalled();
    hung.resolve(noMark);
    await pass(1);
    expect(String(fatal.mock.calls[0]?.[0])).toContain('the disk of shard node 3, /mnt/d, is missing');
  });
});

test('the only directory of a process is opened again to mend it, instead of ending the process', async () => {
  const { supervisor, pass, sessions, disk, fatal } = rig({ isEssential: true });
  await supervisor.start();
  sessions[0]!.fail(new ReopeningNeededError('its index is damaged'));
  await pass(0);
  expect(supervisor.problem).toEqual({ state: 'opening', reason: 'its index is damaged' });
  await pass(5);
  expect([sessions.length, disk.serving, supervisor.problem]).toEqual([2, 1, undefined]);
  expect(fatal).not.toHaveBeenCalled();
});

test('a replica that a recovery has replaced does not end its process', async () => {
  const { supervisor, pass, sessions, fatal } = rig({ isEssential: true });
  await supervisor.start();
  sessions[0]!.fail(new ReplicaFailedError('failed', { cause: new SupersededError('replaced') }));
  await pass(5);
  expect([sessions.length, fatal.mock.calls]).toEqual([2, []]);
});

test('the start does not wait for an opening that reports its progress', async () => {
  const { supervisor, pass, open, disk } = rig({ isEssential: true });
  const opened = Promise.withResolvers<undefined>();
  open.mockImplementation(async ({ reportOpening }) => {
    reportOpening('half done');
    await opened.promise;
  });
  await supervisor.start();
  expect([supervisor.problem, disk.serving]).toEqual([{ state: 'opening', reason: 'half done' }, 0]);
  opened.resolve(undefined);
  await pass(0);
  expect([supervisor.problem, disk.serving]).toEqual([undefined, 1]);
});
