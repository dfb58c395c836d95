import { isExampleKey } from '../../../auth/example_keys.ts';
import type { Passwords } from '../../../provision/volumes/settings.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Variables } from './variables.ts';

interface Options {
  /** Whether a well-known password is accepted for private addresses. */
  readonly inPrivate: boolean;
  /** The variables without their file. */
  readonly ofEnvironment: Variables;
}

/** @throws UsageError, which shows no password */
export function readPasswords(variables: Variables, { inPrivate, ofEnvironment }: Options): Passwords {
  const user = variables.rawSecret('ROOT_USER', 'ACCESS_KEY');
  const password = variables.rawSecret('ROOT_PASSWORD', 'SECRET_KEY');
  const old = variables.rawSecret('ROOT_PASSWORD_OLD', 'SECRET_KEY_OLD');
  const allowsWellKnown = { inPrivate, inPublic: variables.isOn('ALLOW_WELL_KNOWN_PASSWORD') };
  const given = user ?? password ?? old;
  if (given === undefined) return { root: undefined, old: undefined, isWellKnown: false, allowsWellKnown };
  if (user === undefined || password === undefined) {
    const missing = `${given.name.split('_')[0]}_ROOT_${user === undefined ? 'USER' : 'PASSWORD'}`;
    throw new UsageError(`${given.name} is set, but ${missing} is not; there is no default`);
  }
  const unreadable = password.problem ?? user.problem;
  // Signatures separate their fields with these characters.
  if (!/^[^\s,=\p{Cc}]{3,128}$/u.test(user.value))
    throw new UsageError(
      user.problem ?? `${user.name} must have 3 to 128 characters, without space, ',' or '='`,
    );
  if (password.value.length < 8)
    throw new UsageError(password.problem ?? `${password.name} must have at least 8 characters`);
  const isWellKnown = isExampleKey({ accessKeyId: user.value, secretAccessKey: password.value });
  // A store that is sealed under a garbled password must still open.
  allowsWellKnown.inPrivate ||= isWellKnown && password.problem !== undefined;
  if (isWellKnown && !allowsWellKnown.inPrivate && !allowsWellKnown.inPublic) {
    throw new UsageError(
      `${password.name} is a password that everybody knows or guesses first; choose another (openssl rand -base64 30), or accept that with S3D_ALLOW_WELL_KNOWN_PASSWORD=on`,
    );
  }
  return {
    root: { user: user.value, password: password.value },
    old: old?.value,
    unreadable,
    former: () =>
      [password.former, old?.former, hiddenPassword(ofEnvironment)].filter((one) => one !== undefined),
    isWellKnown,
    allowsWellKnown,
  };
}

/** Returns the password that the file of variables has replaced, if it can be read. */
function hiddenPassword(ofEnvironment: Variables): string | undefined {
  try {
    const found = ofEnvironment.rawSecret('ROOT_PASSWORD', 'SECRET_KEY');
    return found?.former ?? found?.value;
  } catch (error) {
    if (error instanceof UsageError) return undefined;
    throw error;
  }
}
