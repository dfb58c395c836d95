/** Keeps a directory to one process also where the system's locks don't reach each other. README.md has the protocol. */
import { randomUUID } from 'node:crypto';
import { writeSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread } from 'node:worker_threads';
import { withTimeout } from '../async/waiting.ts';
import { exitNow } from '../files/exit_now.ts';
import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { isNoSpace } from '../system_errors.ts';
import { DirectoryLockedError } from './lock_holder.ts';
import {
  OwnerFile,
  ownerFileName,
  readOwnerFile,
  type OwnerReading,
  type OwnerRecord,
} from './owner_file.ts';
import { findOwner, processesName } from './owner_process.ts';

/** Interval at which the owner reads its file. */
const pollMs = 400;
/** Time for which a reading that shows the own record proves that nobody has taken the directory. */
const leaseMs = 1700;
/** Time for which a claim must stand if the last owner may be alive. It is longer than that one's lease. */
const silenceMs = 2000;
/** Time for which a claim must stand if nobody owns the directory, so that of two at the same time one wins. */
const raceMs = 150;
/** Longest wait for a file whose reading only saves time. */
const glanceMs = 500;

/** This process's exclusive use of a directory. If another process takes the directory over, this one ends at once. */
export class Ownership {
  readonly #directory: string;
  readonly #self: Pick<OwnerRecord, 'claim' | 'host' | 'processes' | 'pid'>;
  #file: OwnerFile | undefined;
  /** Returns the age of the last reading that showed the own record. Undefined while a full disk takes no record. */
  #leaseAgeMs: (() => number) | undefined;
  #checking: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isReleased = false;
  #wasSeized = false;

  private constructor(directory: string, processes: string | undefined) {
    this.#directory = directory;
    const host = encodeURIComponent(hostname()).slice(0, 100);
    this.#self = { claim: randomUUID(), host, processes, pid: process.pid };
  }

  /**
   * Takes an existing directory, together with the system's lock on it, which `lock` takes.
   * @throws DirectoryLockedError
   */
  static async take<Locked extends { close(): Promise<void> }>(
    directory: string,
    lock: () => Promise<Locked>,
  ): Promise<{ readonly ownership: Ownership; readonly locked: Locked }> {
    const ownership = new Ownership(directory, await processesName());
    let locked: Locked | undefined;
    try {
      // `lock` writes, so it may come first only if it is sure to meet the lock of the last owner.
      const isLockEnough = (await isOnLocalFileSystem(directory)) && isLocalOrNobody(await glance(directory));
      if (isLockEnough) locked = await lock();
      await ownership.#claim({ hasLock: isLockEnough });
      ownership.#timer = setInterval(() => ownership.#poll(), pollMs).unref();
      locked ??= await lock();
      return { ownership, locked };
    } catch (error) {
      // The first error says more than those that follow from it.
      await Promise.allSettled([ownership.release(async () => locked?.close())]);
      throw error;
    }
  }

  /**
   * Waits for the silent owners of several directories at the same time, so that `take` needn't wait for one after the
   * other. It leaves all other directories, and all errors of disks, to `take`.
   * @throws DirectoryLockedError
   */
  static async outwait(directories: readonly string[]): Promise<void> {
    const one = async (directory: string): Promise<void> => {
      const found = await withTimeout(glance(directory), { ms: glanceMs, late: () => undefined });
      if (typeof found !== 'object' || found.state === 'free') return;
      if (isLocalOrNobody(found) && (await isOnLocalFileSystem(directory))) return;
      if ((await findOwner(found)) !== 'unknown') return;
      const { ownership } = await Ownership.take(directory, async () => ({ close: () => Promise.resolve() }));
      await ownership.release(() => Promise.resolve());
    };
    for (const result of await Promise.allSettled(directories.map(one)))
      if (result.status === 'rejected' && result.reason instanceof DirectoryLockedError) throw result.reason;
  }

  /** Whether the last owner may only be paused. A write that it had begun can then still arrive. */
  get wasSeized(): boolean {
    return this.#wasSeized;
  }

  /** Runs a write. It doesn't begin after a takeover, and if it resolves, the next owner finds what it wrote. */
  async guard<T>(write: () => Promise<T>): Promise<T> {
    while (this.#isLeaseOver()) await this.#check();
    const result = await write();
    while (this.#isLeaseOver()) await this.#check();
    this.#wasSeized = false;
    return result;
  }

  /** Lets the next process take the directory without a wait. `unlock` gives up the system's lock. */
  async release(unlock: () => Promise<void>): Promise<void> {
    // On a local file system, the next process writes its record as soon as it has the lock.
    if (this.#file?.isLocal === true) await this.#free();
    await unlock().finally(() => this.#free());
  }

  async #free(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    clearInterval(this.#timer);
    await Promise.allSettled([this.#checking]);
    const file = this.#file;
    if (file === undefined) return;
    const free = async (): Promise<void> => {
      if (this.#leaseAgeMs !== undefined && this.#isOwn(await file.read()))
        await file.write({ ...this.#record(file, 'free'), wasSeized: this.#wasSeized });
    };
    // If the disk has failed, the next process does what it does after a crash.
    await Promise.allSettled([free()]);
    await Promise.allSettled([file.close()]);
  }

  /** A full disk must still start. Its record is written when there is space. */
  async #claim({ hasLock }: { readonly hasLock: boolean }): Promise<void> {
    try {
      const file = (this.#file ??= await OwnerFile.open(this.#directory));
      for (let tries = 1; this.#leaseAgeMs === undefined; tries++) {
        if (tries > 3) throw new OwnerFileSlowError(this.#directory);
        this.#leaseAgeMs = await this.#ask(file, hasLock);
      }
    } catch (error) {
      if (!isNoSpace(error)) throw error;
    }
  }

  /** Returns the age of the new lease, or undefined if the disk or this process was too slow to be sure of it. */
  async #ask(file: OwnerFile, hasLock: boolean): Promise<(() => number) | undefined> {
    const sinceLookMs = stopwatch();
    const found = await file.read();
    this.#wasSeized ||= typeof found === 'object' && found.wasSeized === true;
    if (hasLock && isLocalOrNobody(found)) {
      await file.write(this.#record(file, 'holds'));
      return sinceLookMs;
    }
    const isVacant = await this.#knock(file, found);
    // After a slow knock, another process may have come in between.
    await sleep(isVacant && sinceLookMs() < raceMs ? raceMs : silenceMs);
    const ageMs = stopwatch();
    const answer = await file.read();
    if (!this.#isOwn(answer)) throw this.#inUse(answer);
    this.#wasSeized ||= !isVacant;
    await file.write(this.#record(file, 'holds'));
    return ageMs() < leaseMs ? ageMs : undefined;
  }

  /**
   * Writes the claim over `found`, and returns whether it is certain that nobody owns the directory.
   * @throws DirectoryLockedError if the owner is known to be alive, even if it is paused
   */
  async #knock(file: OwnerFile, found: OwnerReading): Promise<boolean> {
    const knock = (): Promise<void> => file.write(this.#record(file, 'asks'));
    if (typeof found !== 'object' || found.state !== 'holds') {
      await knock();
      return found === 'empty' || (found !== 'damaged' && found.state === 'free');
    }
    const isReused = found.pid === process.pid && found.fd === file.fd;
    const owner = await findOwner(found);
    if (typeof owner !== 'object' || isReused) {
      await knock();
      return owner !== 'unknown';
    }
    if ((await atAGlance(file.isAt(owner.path))) === true) throw this.#inUse(found);
    await knock();
    // The owner's file shows the knock, unless this directory is a copy of the owner's.
    const seen = await atAGlance(readOwnerFile(owner.path));
    if (!this.#isOwn(seen)) return seen !== undefined && this.#isOwn(await file.read());
    await file.write(found);
    throw this.#inUse(found);
  }

  #poll(): void {
    // A failed reading lets the lease run out, so the next write reads again and gets the error.
    this.#check().catch(() => undefined);
  }

  #check(): Promise<void> {
    return (this.#checking ??= this.#renew().finally(() => (this.#checking = undefined)));
  }

  async #renew(): Promise<void> {
    const [file, leaseAgeMs] = [this.#file, this.#leaseAgeMs];
    if (file === undefined || leaseAgeMs === undefined) {
      return this.#claim({ hasLock: file?.isLocal === true }).catch((error: unknown) => {
        throw error instanceof DirectoryLockedError ? endProcess(error.message) : error;
      });
    }
    const ageMs = stopwatch();
    const found = await file.read();
    if (this.#isOwn(found)) {
      this.#leaseAgeMs = ageMs;
      return;
    }
    // The answer to a knock counts only if it is there before the other process looks for it.
    const isInTime = (): boolean => typeof found !== 'object' || leaseAgeMs() < leaseMs;
    if (isInTime() && (typeof found !== 'object' || found.state === 'asks')) {
      await file.write(this.#record(file, 'holds'));
      if (isInTime()) return;
    }
    endProcess(`${this.#directory} was taken over by ${nameOf(found, this.#self)}`);
  }

  #isLeaseOver(): boolean {
    return !this.#isReleased && this.#leaseAgeMs !== undefined && this.#leaseAgeMs() >= leaseMs;
  }

  #isOwn(reading: OwnerReading | undefined): boolean {
    return typeof reading === 'object' && reading.claim === this.#self.claim;
  }

  #record({ fd, isLocal }: OwnerFile, state: OwnerRecord['state']): OwnerRecord {
    return { state, ...this.#self, fd, isLocal };
  }

  #inUse(owner: OwnerReading): DirectoryLockedError {
    return new DirectoryLockedError(this.#directory, nameOf(owner, this.#self));
  }
}

class OwnerFileSlowError extends Error {
  override readonly name = 'OwnerFileSlowError';
  readonly code = 'ETIMEDOUT';

  constructor(directory: string) {
    super(`${directory} answers too slowly to tell whether another process uses it`);
  }
}

/** Whether the system's lock on a local file system shows that the record's process is gone. A crash can damage the record. */
function isLocalOrNobody(found: OwnerReading | undefined): boolean {
  return typeof found !== 'object' || found.state === 'free' || (found.state === 'holds' && found.isLocal);
}

function glance(directory: string): Promise<OwnerReading | undefined> {
  // The claim opens the file again, and reports what is wrong with it.
  return readOwnerFile(join(directory, ownerFileName)).catch(() => undefined);
}

/** Returns undefined if another process's file can't be reached: its mount may hang, or it has just been closed. */
function atAGlance<T>(answer: Promise<T>): Promise<T | undefined> {
  return withTimeout(answer, { ms: glanceMs, late: () => undefined }).catch(() => undefined);
}

function nameOf(owner: OwnerReading, self: Pick<OwnerRecord, 'processes'>): string {
  if (typeof owner !== 'object') return 'another process';
  const isHere = owner.processes !== undefined && owner.processes === self.processes;
  return isHere ? `process ${owner.pid}` : `process ${owner.pid} on ${owner.host}`;
}

/** Returns a function that gives the time since this call. The monotonic clock alone stands still while a machine sleeps. */
function stopwatch(): () => number {
  const [monotonicMs, wallMs] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
}

/** An orderly stop would write to the directory, and so do LevelDB's own threads. */
function endProcess(reason: string): never {
  try {
    writeSync(2, `s3d: ${reason}, so this process ends now; run only one server on a volume\n`);
  } finally {
    // Another thread can't end the process with an exit code.
    if (!isMainThread) process.kill(process.pid, 'SIGKILL');
    exitNow(1);
  }
}
