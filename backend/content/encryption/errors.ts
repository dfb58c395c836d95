import { UnavailableError } from '../../../s3db/errors.ts';

/** Reason why a keyring can't be used. No message contains any part of a key. */
type KeyringProblem =
  | 'missing'
  | 'unreadable'
  | 'exposed'
  | 'malformed'
  | 'command-failed'
  | 'wrong-key'
  | 'lacks-key'
  | 'retired-key';

/** The configured keys can't be used. The process doesn't start, or a reload keeps the old keys. */
export class KeyringError extends Error {
  override readonly name = 'KeyringError';
  readonly problem: KeyringProblem;
  /** Where the keys come from, as shown in the message: a file or a command. */
  readonly source: string;
  constructor(problem: KeyringProblem, source: string, message: string) {
    super(`${source}: ${message}`);
    this.problem = problem;
    this.source = source;
  }

  /** The problem, under the name that errors of the system use. */
  get code(): KeyringProblem {
    return this.problem;
  }
}

/**
 * The master key that encrypts the content's data key isn't in the keyring. Nothing is lost: the content can be read
 * once the key is back. The data key may also have been re-encrypted with another master key since the row was read.
 */
export class KeyNotFoundError extends Error {
  override readonly name: string = 'KeyNotFoundError';
}

/** Vault answers, but a key can't be used: it may be deleted, forbidden by a policy, or another one than before. */
export class KeyRefusedError extends KeyNotFoundError {
  override readonly name = 'KeyRefusedError';
  /** Status of Vault's answer, if that was the refusal. */
  readonly status: number | undefined;
  constructor(vaultKey: string, reason: string, status?: number) {
    super(`Vault's key '${vaultKey}' can't be used: ${reason}`);
    this.status = status;
  }
}

/** Vault can't be used at all: it is away or sealed, or the login fails. The message names no key. */
export class KeyServiceError extends UnavailableError {
  override readonly name = 'KeyServiceError';
}

/**
 * The master key is retired, so nothing may be encrypted with it: the keyring of this gateway is older than the store's
 * last key rotation. Nothing was written.
 */
export class KeyRetiredError extends UnavailableError {
  override readonly name = 'KeyRetiredError';
  constructor(id: string) {
    super(`the encryption key '${id}' is retired; the keyring of this gateway is out of date`);
  }
}

/**
 * An encrypted data key, or an encrypted frame of content, was changed: its authentication tag is wrong although the
 * right key was used.
 */
export class SealDamagedError extends Error {
  override readonly name = 'SealDamagedError';
}
