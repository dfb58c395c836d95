import { hostname } from 'node:os';
import { InvalidRequestError, UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import { LockError, type LockApi, type LockStatus } from '../../../s3db/locks/lock_api.ts';
import { statusToJson } from '../../../s3db/locks/lock_json.ts';
import { RestLocks } from '../../../s3db/locks/rest_locks.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes } from '../../../server/errors.ts';
import { readStoreAccess } from '../client/store_access.ts';
import { lockExitCodes, runLocked } from './run.ts';

export async function run(call: Call): Promise<number> {
  const [program = '', ...args] = call.trailing;
  const ttlMs = await call.durationMs('ttl');
  const waitMs = (await call.durationMs('wait')) ?? Infinity;
  const owner = call.text('owner') ?? `${hostname().slice(0, 100)}:${process.pid}`;
  return withLocks(call, (locks) =>
    runLocked(locks, { name: call.arg(0), owner, ttlMs, waitMs, program, args }),
  );
}

export function list(call: Call): Promise<number> {
  return withLocks(call, async (locks) => {
    let startAfter: string | undefined;
    do {
      const page = await locks.list({ prefix: call.arg(0), startAfter });
      for (const lock of page.locks) call.output.listing(statusToJson(lock), lineOf(lock));
      startAfter = page.next;
    } while (startAfter !== undefined);
    return exitCodes.ok;
  });
}

export function release(call: Call): Promise<number> {
  const [name, token] = [call.arg(0), call.arg(1)];
  if (!/^\d+$/.test(token)) throw call.mistake(`a token is a whole number, not '${token}'`);
  return withLocks(call, async (locks) => {
    const released = await locks.release(name, { token: Number(token) });
    call.output.listing(
      { released },
      released ? `lock ${name} is released` : `lock ${name} is not held with token ${token}`,
    );
    return released ? exitCodes.ok : exitCodes.failure;
  });
}

async function withLocks(call: Call, use: (locks: LockApi) => Promise<number>): Promise<number> {
  try {
    return await use(new RestLocks(await readStoreAccess(call, 'admin')));
  } catch (error) {
    if (error instanceof InvalidRequestError) throw call.mistake(error.message);
    if (![LockError, UnavailableError, UnknownOutcomeError].some((kind) => error instanceof kind))
      throw error;
    call.output.error('unavailable', (error as Error).message);
    return lockExitCodes.notAcquired;
  }
}

function lineOf({ name, holder, waiters }: LockStatus): string {
  const state =
    holder === undefined
      ? 'free'
      : `token ${holder.token}  ttl ${holder.ttlMs / 1000}s  owner ${JSON.stringify(holder.owner)}`;
  return `${name}  ${state}  ${waiters.length} waiting`;
}
