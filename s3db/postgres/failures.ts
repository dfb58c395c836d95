import { backoffMs } from '../../base/async/backoff.ts';
import { StorageFullError, UnavailableError } from '../errors.ts';

/** The URL, the server or its database can't be used until an operator changes something. */
export class PostgresSetupError extends Error {
  override readonly name = 'PostgresSetupError';
}

/** The connection could not be made, or ended before the answer came. */
export class ConnectionLostError extends Error {
  override readonly name = 'ConnectionLostError';
}

/**
 * Classes and codes (SQLSTATE) of errors that pass: a lost connection, a conflict between transactions, a server that
 * stops or starts, too little memory or too many connections, a server that became a standby, and timeouts.
 */
const passing = /^(?:08|40|57|53[23]00|25006|25P0[34]|55P03)/;
/** Codes with which a distributed database says that it doesn't know whether it has committed. */
const undecided = /^(?:08|40003|XX)/;

/** Returns the SQLSTATE of an error that a server sent, and an empty text for other errors. */
export function sqlState(error: unknown): string {
  return error instanceof Error && 'severity' in error && 'code' in error ? String(error.code) : '';
}

/** Returns whether another attempt may succeed. */
export function isPassing(error: unknown): boolean {
  return error instanceof ConnectionLostError || passing.test(sqlState(error));
}

/** Returns whether a transaction may have been committed although its last statements failed with this error. */
export function mayHaveCommitted(error: unknown): boolean {
  const state = sqlState(error);
  return state === '' || undecided.test(state);
}

export function isDiskFull(error: unknown): boolean {
  return sqlState(error) === '53100';
}

export function messageOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(messageOf).join(', ');
  return error instanceof Error ? error.message : String(error);
}

/** Returns the error for the caller of a request that was not carried out. */
export function unavailable(cause: unknown): UnavailableError {
  const Failure = isDiskFull(cause) ? StorageFullError : UnavailableError;
  return new Failure(`PostgreSQL: ${messageOf(cause)}`, { cause });
}

/** Returns a random pause that grows with the number of attempts that failed. */
export function retryPauseMs(failures: number): number {
  return Math.random() * backoffMs(failures, { firstMs: 5, maxMs: 500 });
}
