import { isExampleKey } from '../../../auth/example_keys.ts';
import type { Passwords } from '../../../provision/volumes/settings.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Variables } from './variables.ts';

/**
 * @param inPrivate whether a well-known password is accepted for private addresses
 * @throws UsageError, which shows no password
 */
export function readPasswords(variables: Variables, inPrivate: boolean): Passwords {
  const user = variables.secret('ROOT_USER', 'ACCESS_KEY');
  const password = variables.secret('ROOT_PASSWORD', 'SECRET_KEY');
  const old = variables.secret('ROOT_PASSWORD_OLD', 'SECRET_KEY_OLD');
  const allowsWellKnown = { inPrivate, inPublic: variables.isOn('ALLOW_WELL_KNOWN_PASSWORD') };
  const given = user ?? password ?? old;
  if (given === undefined) return { root: undefined, old: undefined, isWellKnown: false, allowsWellKnown };
  if (user === undefined || password === undefined) {
    const missing = `${given.name.split('_')[0]}_ROOT_${user === undefined ? 'USER' : 'PASSWORD'}`;
    throw new UsageError(`${given.name} is set, but ${missing} is not; there is no default`);
  }
  // Signatures separate their fields with these characters.
  if (!/^[^\s,=\p{Cc}]{3,128}$/u.test(user.value))
    throw new UsageError(`${user.name} must have 3 to 128 characters, without space, ',' or '='`);
  if (password.value.length < 8) throw new UsageError(`${password.name} must have at least 8 characters`);
  const isWellKnown = isExampleKey({ accessKeyId: user.value, secretAccessKey: password.value });
  if (isWellKnown && !inPrivate && !allowsWellKnown.inPublic) {
    throw new UsageError(
      `${password.name} is a password that everybody knows or guesses first; choose another (openssl rand -base64 30), or accept that with S3D_ALLOW_WELL_KNOWN_PASSWORD=on`,
    );
  }
  return {
    root: { user: user.value, password: password.value },
    old: old?.value,
    isWellKnown,
    allowsWellKnown,
  };
}
