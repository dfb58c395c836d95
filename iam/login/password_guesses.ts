import type { LoginThrottle } from '../../base/http/login_throttle.ts';
import type { Passwords } from './passwords.ts';

/** A password that a client has sent for a user. It is plain data, so it can pass between threads. */
interface Guess {
  readonly password: string;
  /** Empty if no user has the name. */
  readonly accountId: string;
  readonly name: string;
  /** Undefined if no password is right. The check takes as long then. */
  readonly hash: string | undefined;
  readonly address: string | undefined;
}

interface Verdict {
  readonly isRight: boolean;
  /** If it is above 0, the guess came too early, and the verdict says nothing about the password. */
  readonly waitMs: number;
}

/** @throws UserRefusedError Busy */
export type CheckGuess = (guess: Guess) => Promise<Verdict>;

/** Returns the check of users' passwords. All APIs of a gateway must use one throttle, or each would add guesses. */
export function guessChecker(parts: {
  readonly passwords: Pick<Passwords, 'verify'>;
  readonly throttle: LoginThrottle;
}): CheckGuess {
  const { passwords, throttle } = parts;
  return async ({ password, accountId, name, hash, address }) => {
    // A slash keeps these counts apart from those of access keys.
    const login = { address: address ?? '', accessKeyId: `${accountId}/${name.toLowerCase()}` };
    const earlyMs = throttle.waitMs(login);
    if (earlyMs > 0) return { isRight: false, waitMs: earlyMs };
    const isRight = await passwords.verify(password, hash, address);
    // Parallel guesses may have failed in the meantime.
    const waitMs = throttle.waitMs(login);
    if (waitMs > 0) return { isRight: false, waitMs };
    throttle[isRight ? 'succeeded' : 'failed'](login);
    return { isRight, waitMs };
  };
}
