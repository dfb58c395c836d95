import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { messageOf } from '../../../base/text/error_causes.ts';
import { visibleLine } from '../../../base/text/visible_text.ts';
import { holdLock, type HeldLock, type HoldOptions } from '../../../s3db/locks/held_lock.ts';
import type { LockApi } from '../../../s3db/locks/lock_api.ts';

/** The first two are from sysexits.h, the others are those of a shell. */
export const lockExitCodes = { lost: 69, notAcquired: 75, notExecutable: 126, notFound: 127 } as const;

const forwarded = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'] as const;

interface Command {
  readonly program: string;
  readonly args: readonly string[];
}

function warn(text: string): void {
  process.stderr.write(`s3d: ${visibleLine(text)}\n`);
}

/**
 * Runs a command while holding a lock.
 * @returns the exit code
 * @throws the errors of `holdLock`
 */
export async function runLocked(locks: LockApi, options: HoldOptions & Command): Promise<number> {
  const interrupted = new AbortController();
  using _interrupts = onSignals(forwarded, (signal) => interrupted.abort(signal));
  let lock: HeldLock;
  try {
    lock = await holdLock(locks, { ...options, signal: interrupted.signal });
  } catch (error) {
    if (interrupted.signal.aborted) return exitCodeOf(interrupted.signal.reason as NodeJS.Signals);
    throw error;
  }
  try {
    return await supervise(lock, options);
  } finally {
    await lock.release().catch((error: unknown) => {
      warn(`lock ${lock.name} was not released, and expires after its TTL: ${messageOf(error)}`);
    });
  }
}

async function supervise(lock: HeldLock, { program, args }: Command): Promise<number> {
  using watchdog = startWatchdog();
  // In a process group of its own, the command can be ended together with its children.
  const child = spawn(program, args, {
    stdio: 'inherit',
    detached: true,
    env: { ...process.env, S3D_LOCK_NAME: lock.name, S3D_LOCK_TOKEN: String(lock.token) },
  });
  const group = child.pid;
  if (group === undefined) {
    const [error] = (await once(child, 'error')) as [NodeJS.ErrnoException];
    warn(`${program} can't be started: ${error.message}`);
    return error.code === 'ENOENT' ? lockExitCodes.notFound : lockExitCodes.notExecutable;
  }
  watchdog.guard(group);
  using _forwarding = onSignals(forwarded, (signal) => signalGroup(group, signal));
  using _suspends = onSignals(['SIGTSTP'], () => warn('not suspended, because the lock would expire'));
  let killTimer: NodeJS.Timeout | undefined;
  const onLoss = (): void => {
    signalGroup(group, 'SIGTERM');
    killTimer = setTimeout(() => signalGroup(group, 'SIGKILL'), lock.remainingMs() / 2);
    warn(`${(lock.signal.reason as Error).message}; ending the command`);
  };
  lock.signal.addEventListener('abort', onLoss);
  const [code, signal] = (await once(child, 'exit')) as [number, null] | [null, NodeJS.Signals];
  lock.signal.removeEventListener('abort', onLoss);
  clearTimeout(killTimer);
  // Children that the command left behind would otherwise run without the lock.
  signalGroup(group, 'SIGKILL');
  if (lock.signal.aborted || lock.remainingMs() === 0) return lockExitCodes.lost;
  return signal === null ? code : exitCodeOf(signal);
}

/** Starts a shell that kills the process group if this process dies, which closes the shell's input before its second line. */
function startWatchdog(): Disposable & { guard(group: number): void } {
  const watchdog = spawn(
    '/bin/sh',
    ['-c', 'read group && [ -n "$group" ] && ! read line && kill -s KILL -- "-$group"'],
    {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    },
  );
  const onError = (error: Error): void => warn(`the watchdog of the command failed: ${error.message}`);
  watchdog.on('error', onError).stdin.on('error', onError);
  return {
    guard: (group) => void watchdog.stdin.write(`${group}\n`),
    [Symbol.dispose]: () => void watchdog.stdin.end('\n'),
  };
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-group, signal);
  } catch (error) {
    const hasEnded = (error as NodeJS.ErrnoException).code === 'ESRCH';
    if (!hasEnded) warn(`${signal} was not delivered to the command: ${String(error)}`);
  }
}

function onSignals(
  signals: readonly NodeJS.Signals[],
  handler: (signal: NodeJS.Signals) => void,
): Disposable {
  for (const signal of signals) process.on(signal, handler);
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) process.off(signal, handler);
    },
  };
}

function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
