/** How a process gets its record into a directory's owner file. README.md has the protocol. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withTimeout } from '../async/waiting.ts';
import { isNoSpace } from '../system_errors.ts';
import { DirectoryLockedError } from './lock_holder.ts';
import { readOwnerFile, type OwnerFile, type OwnerReading } from './owner_file.ts';
import { findOwner } from './owner_process.ts';

/** Time for which a reading that shows the own record proves that nobody has taken the directory. */
export const leaseMs = 1700;
/** Time for which a claim must stand if the last owner may be alive. It is longer than that one's lease. */
const silenceMs = 2000;
/** Time for which a claim must stand if nobody owns the directory, so that of two at the same time one wins. */
const raceMs = 150;
/** Longest wait for a file whose reading only saves time. */
const glanceMs = 500;

export interface Claim {
  /** Returns the age of the reading that has confirmed the claim. */
  readonly ageMs: () => number;
  /** Whether the last owner may only be paused. */
  readonly wasSeized: boolean;
}

/**
 * Makes this process the owner. Returns undefined if a full disk takes no record and nobody else owns the directory,
 * because such a disk must still start.
 * @param options.hasLock whether the process has the system's lock, on a local file system
 * @throws DirectoryLockedError
 */
export async function claim(
  file: OwnerFile,
  { hasLock }: { readonly hasLock: boolean },
): Promise<Claim | undefined> {
  let wasSeized = false;
  for (let tries = 0; tries < 3; tries++) {
    const sinceLookMs = stopwatch();
    const found = await file.read();
    const isLockEnough = hasLock && isLocalOrNobody(found);
    wasSeized ||= typeof found === 'object' && found.wasSeized === true;
    try {
      if (isLockEnough) {
        await file.write('holds');
        return { ageMs: sinceLookMs, wasSeized };
      }
      const isVacant = await knock(file, found);
      // After a slow knock, another process may have come in between.
      await sleep(isVacant && sinceLookMs() < raceMs ? raceMs : silenceMs);
      const ageMs = stopwatch();
      const answer = await file.read();
      if (!file.isOwn(answer)) throw inUse(file, answer);
      wasSeized ||= !isVacant;
      await file.write('holds');
      if (ageMs() < leaseMs) return { ageMs, wasSeized };
    } catch (error) {
      if (isNoSpace(error) && (isLockEnough || (await hasEnded(found)))) return undefined;
      throw error;
    }
  }
  throw new OwnerFileSlowError(file.directory);
}

/** Whether no process claims the directory. A damaged record may be anybody's. */
export function isNobody(found: OwnerReading): boolean {
  return found === 'empty' || (found !== 'damaged' && found.state === 'free');
}

/** Whether the system's lock on a local file system shows that the record's process is gone. */
export function isLocalOrNobody(found: OwnerReading): boolean {
  return isNobody(found) || (typeof found === 'object' && found.state === 'holds' && found.isLocal);
}

/** Returns undefined if a file gives no answer soon: its mount may hang, or its process has just closed it. */
export function atAGlance<T>(answer: Promise<T>): Promise<T | undefined> {
  return withTimeout(answer, { ms: glanceMs, late: () => undefined }).catch(() => undefined);
}

/** Returns a function that gives the time since this call. The monotonic clock alone stands still while a machine sleeps. */
export function stopwatch(): () => number {
  const [monotonicMs, wallMs] = [performance.now(), Date.now()];
  return () => Math.max(performance.now() - monotonicMs, Date.now() - wallMs);
}

/**
 * Writes the claim over `found`, and returns whether it is certain that nobody owns the directory.
 * @throws DirectoryLockedError if the owner is known to be alive, even if it is paused
 */
async function knock(file: OwnerFile, found: OwnerReading): Promise<boolean> {
  if (typeof found !== 'object' || found.state !== 'holds') {
    await file.write('asks');
    return isNobody(found);
  }
  const isReused = found.pid === process.pid && found.fd === file.fd;
  const owner = await findOwner(found);
  if (typeof owner !== 'object' || isReused) {
    await file.write('asks');
    return owner !== 'unknown';
  }
  if ((await atAGlance(file.isAt(owner.path))) === true) throw inUse(file, found);
  await file.write('asks');
  // The owner's file shows the knock, unless this directory is a copy of the owner's.
  const seen = await atAGlance(readOwnerFile(owner.path));
  if (seen === undefined || seen === 'damaged') return false;
  if (!file.isOwn(seen)) return file.isOwn(await file.read());
  await file.putBack(found);
  throw inUse(file, found);
}

async function hasEnded(found: OwnerReading): Promise<boolean> {
  return isNobody(found) || (typeof found === 'object' && (await findOwner(found)) === 'gone');
}

function inUse(file: OwnerFile, owner: OwnerReading): DirectoryLockedError {
  return new DirectoryLockedError(file.directory, file.nameOf(owner));
}

class OwnerFileSlowError extends Error {
  override readonly name = 'OwnerFileSlowError';
  readonly code = 'ETIMEDOUT';

  constructor(directory: string) {
    super(`${directory} answers too slowly to tell whether another process uses it`);
  }
}
