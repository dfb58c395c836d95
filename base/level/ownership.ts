/** Keeps a directory to one process also where the system's locks don't reach each other. README.md has the protocol. */
import { stat } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { deviceOf, endIfCovered } from '../files/covered_folder.ts';
import { endProcess } from '../files/end_process.ts';
import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { isNoSpace, unlessMissing } from '../system_errors.ts';
import { DirectoryLockedError } from './lock_holder.ts';
import { claim, isLocalOrNobody, isNobody, leaseMs, stopwatch } from './owner_claim.ts';
import { OwnerFile, readOwnerOf } from './owner_file.ts';

/** Interval at which the owner reads its file. */
const pollMs = 400;
const maxChecks = 3;

/** The system's lock on a directory. Both functions throw DirectoryLockedError if they meet another process's lock. */
interface SystemLock<Locked> {
  /** Takes the lock, and may write to the directory. */
  readonly lock: (ownership: Pick<Ownership, 'wasSeized'>) => Promise<Locked>;
  /** Only tries the lock. */
  readonly requireUnlocked: () => Promise<void>;
}

/** This process's exclusive use of a directory. If another process takes the directory over, this one ends at once. */
export class Ownership {
  readonly #directory: string;
  readonly #device: number;
  #file: OwnerFile | undefined;
  /** Returns the age of the last reading that showed the own record. Undefined while a full disk takes no record. */
  #leaseAgeMs: (() => number) | undefined;
  #checking: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isReleased = false;
  #wasSeized = false;

  private constructor(directory: string, device: number) {
    this.#directory = directory;
    this.#device = device;
  }

  /**
   * Takes an existing directory, together with the system's lock on it.
   * @throws DirectoryLockedError
   */
  static async take<Locked extends { close(): Promise<void> }>(
    directory: string,
    { lock, requireUnlocked }: SystemLock<Locked>,
  ): Promise<{ readonly ownership: Ownership; readonly locked: Locked }> {
    const ownership = new Ownership(directory, await deviceOf(directory));
    let locked: Locked | undefined;
    try {
      const found = await readOwnerOf(directory);
      const isOnlyPaused = typeof found === 'object' && found.wasSeized === true;
      // `lock` writes, so it may come first only if it is sure to meet the lock of the last owner.
      const hasLock = (await isOnLocalFileSystem(directory)) && isLocalOrNobody(found) && !isOnlyPaused;
      if (hasLock) locked = await lock(ownership);
      // A claim ends an owner that is paused, so a start that the lock refuses must make none.
      else if (!isNobody(found)) await requireUnlocked();
      await ownership.#claim({ hasLock });
      ownership.#timer = setInterval(() => ownership.#poll(), pollMs).unref();
      locked ??= await lock(ownership);
      return { ownership, locked };
    } catch (error) {
      // The first error says more than those that follow from it.
      await Promise.allSettled([ownership.release(async () => locked?.close())]);
      throw error;
    }
  }

  /** Whether the last owner may only be paused. A write that it had begun can then still arrive. */
  get wasSeized(): boolean {
    return this.#wasSeized;
  }

  /** Whether `confirm` has to read the file. */
  get isLeaseOver(): boolean {
    return !this.#isReleased && this.#leaseAgeMs !== undefined && this.#leaseAgeMs() >= leaseMs;
  }

  /** Resolves when the clocks or new readings show that no other process has taken the directory over. */
  async confirm(): Promise<void> {
    // A pause can fall into a check. If every check outlasts the lease, the disk is slow, and each has found the record intact.
    for (let checks = 0; checks < maxChecks && this.isLeaseOver; checks++) await this.#check();
  }

  /**
   * Runs a write. It doesn't begin after a takeover, and if it resolves, the next owner finds what it wrote.
   * @param options.isDurable whether the write may be acknowledged afterwards
   */
  async guard<T>(write: () => Promise<T>, { isDurable = false } = {}): Promise<T> {
    if (this.isLeaseOver) await this.confirm();
    if (isDurable) await this.#requireUncovered();
    const result = await write();
    // All clocks of a virtual machine can stand still while it is paused, so only a new reading is proof. Nobody
    // reaches the local file system of such a machine meanwhile.
    if (isDurable && this.#file?.isLocal === false && this.#leaseAgeMs !== undefined) {
      await Promise.allSettled([this.#checking]);
      if (!this.#isReleased) await this.#check();
    }
    if (this.isLeaseOver) await this.confirm();
    if (isDurable) this.#wasSeized = false;
    return result;
  }

  /** Lets the next process take the directory without a wait. `unlock` gives up the system's lock. */
  async release(unlock: () => Promise<void>): Promise<void> {
    // On a local file system, the next process writes its record as soon as it has the lock.
    if (this.#file?.isLocal === true) await this.#free();
    await unlock().finally(() => this.#free());
  }

  /** The write may refer to files that were made by their paths, and LevelDB may make and delete others after it. */
  async #requireUncovered(): Promise<void> {
    const found = await unlessMissing(stat(this.#directory), 'ENOTDIR');
    if (found !== undefined && found.dev !== this.#device) await endIfCovered(this.#directory, this.#device);
  }

  async #free(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    clearInterval(this.#timer);
    await Promise.allSettled([this.#checking]);
    const file = this.#file;
    if (file === undefined) return;
    const free = async (): Promise<void> => {
      if (this.#leaseAgeMs !== undefined && file.isOwn(await file.read()))
        await file.write('free', { wasSeized: this.#wasSeized });
    };
    // If the disk has failed, the next process does what it does after a crash.
    await Promise.allSettled([free()]);
    await Promise.allSettled([file.close()]);
  }

  /** On a full disk, the record is written when there is space. */
  async #claim(options: { readonly hasLock: boolean }): Promise<void> {
    this.#file ??= await OwnerFile.open(this.#directory).catch((error: unknown) => {
      if (!isNoSpace(error)) throw error;
      return undefined;
    });
    const claimed = this.#file && (await claim(this.#file, options));
    this.#leaseAgeMs = claimed?.ageMs;
    this.#wasSeized ||= claimed?.wasSeized === true;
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
        throw error instanceof DirectoryLockedError ? giveWay(error.message) : error;
      });
    }
    let ageMs = stopwatch();
    let found = await file.read();
    if (typeof found !== 'object' && leaseAgeMs() >= leaseMs) {
      // The record may be that of a new owner, which writes it again at its next reading.
      await sleep(2 * pollMs);
      ageMs = stopwatch();
      found = await file.read();
    }
    if (file.isOwn(found)) {
      this.#leaseAgeMs = ageMs;
      return;
    }
    // The answer to a knock counts only if it is there before the other process looks for it.
    const isInTime = (): boolean => typeof found !== 'object' || leaseAgeMs() < leaseMs;
    if (isInTime() && (typeof found !== 'object' || found.state === 'asks')) {
      await file.write('holds');
      if (isInTime()) return;
    }
    giveWay(`${this.#directory} was taken over by ${file.nameOf(found)}`);
  }
}

function giveWay(reason: string): never {
  endProcess(`${reason}, so this process ends now; run only one server on a volume`, 1);
}
