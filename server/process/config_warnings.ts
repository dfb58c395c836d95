import { stat } from 'node:fs/promises';
import { unknownAction } from '../../auth/actions.ts';
import { isExampleKey } from '../../auth/example_keys.ts';
import { isGranted } from '../../auth/policy/grants.ts';
import { closingCommand } from '../../base/files/file_rights.ts';
import { pastedCharacter } from '../../base/text/pasted_characters.ts';
import { grantWarnings, sharingAdvice, similarAccount } from '../../iam/users/user_warnings.ts';
import { windowWarnings } from '../config/archive.ts';
import { shellQuote } from '../config/command_line.ts';
import type { Config } from '../config/config.ts';
import { databaseKeys, hasSeeds } from '../config/discovery.ts';

/**
 * Length of secrets below which a warning is logged. Whoever sees a presigned URL can guess the secret offline, without
 * any limit by the server.
 */
const minSecretCharacters = 16;
/** All permissions of other users, and writing by the group. */
const exposingBits = 0o027;

interface Pair {
  readonly table: 'auth' | 'db';
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

/**
 * Returns what is unsafe or useless in a config that still works. New settings of this kind are refused where s3d
 * creates them, but a config that was accepted once must go on working.
 */
export async function configWarnings(config: Config): Promise<readonly string[]> {
  // Example keys are refused on all addresses but loopback, so they hide nothing.
  const pairs = pairsOf(config).filter((pair) => !isExampleKey(pair));
  return [
    ...(pairs.length === 0 ? [] : await fileWarnings(config.file)),
    ...pairs
      .filter(({ secretAccessKey }) => secretAccessKey.length < minSecretCharacters)
      .map(
        ({ table, accessKeyId }) =>
          `${table}: the secret of '${accessKeyId}' has fewer than ${minSecretCharacters} characters, so it can be ` +
          'guessed from a presigned URL; make a new one (openssl rand -base64 30)',
      ),
    ...pairs.flatMap(pastedWarnings),
    ...invisibleWarnings(config),
    ...windowWarnings(config),
    ...config.auth.flatMap(({ access_key_id: id, policy }) =>
      [
        ...policy.flatMap(({ actions }) => actions).flatMap((action) => unknownAction(action) ?? []),
        ...grantWarnings(policy),
      ].map((problem) => `auth: policy of '${id}': ${problem}`),
    ),
    ...accountWarnings(config.auth),
  ];
}

/**
 * Warns about a key that is alone in its account, if the account looks mistyped, or if the key is meant for certain
 * buckets that it can't make. Other accounts with one key are those of tenants: a warning at every start would be noise.
 */
function accountWarnings(keys: Config['auth']): readonly string[] {
  return keys.flatMap((key) => {
    const { access_key_id: id, account_id: account, admin, policy } = key;
    const others = keys.filter((other) => other !== key).map((other) => other.account_id);
    if (admin || others.length === 0 || others.includes(account)) return [];
    const hasOddLength = /^\d+$/.test(account) && others.every(({ length }) => length !== account.length);
    const looksMistyped = hasOddLength || similarAccount(account, others) !== undefined;
    const needsBuckets = policy.some(
      ({ bucket }) => bucket !== '*' && !isGranted(policy, 's3:CreateBucket', bucket),
    );
    if (!looksMistyped && !needsBuckets) return [];
    return [
      `auth: '${id}': no other [[auth]] has account '${account}', so ${sharingAdvice(account, others)}`,
    ];
  });
}

function pastedWarnings({ table, accessKeyId, secretAccessKey }: Pair): readonly string[] {
  return Object.entries({ ID: accessKeyId, secret: secretAccessKey }).flatMap(([part, text]) => {
    const pasted = pastedCharacter(text);
    return pasted === undefined ? [] : [`${table}: the ${part} of '${accessKeyId}' has ${pasted}`];
  });
}

/** Warns about a character that nobody sees in any value but the keys. Dashes and quotes may be meant, as in a path. */
function invisibleWarnings(value: unknown, path: readonly string[] = []): readonly string[] {
  if (typeof value === 'object' && value !== null)
    return Object.entries(value).flatMap(([key, inner]) =>
      key.includes('access_key') ? [] : invisibleWarnings(inner, [...path, key]),
    );
  const [invisible] = (typeof value === 'string' ? /[\u00a0\p{Cf}]/u.exec(value) : null) ?? [];
  return invisible === undefined ? [] : [`${path.join('.')}: the value has ${pastedCharacter(invisible)}`];
}

function pairsOf(config: Config): readonly Pair[] {
  const { auth } = config;
  const db = hasSeeds(config) ? [databaseKeys(config)] : config.db;
  const pairOf =
    (table: Pair['table']) =>
    (from: { readonly access_key_id: string; readonly secret_access_key: string }): Pair => ({
      table,
      accessKeyId: from.access_key_id,
      secretAccessKey: from.secret_access_key,
    });
  // All database replicas have the same pair.
  return [...auth.map(pairOf('auth')), ...db.slice(0, 1).map(pairOf('db'))];
}

async function fileWarnings(file: string): Promise<readonly string[]> {
  const { mode, uid } = await stat(file);
  if ((mode & exposingBits) === 0) return [];
  const shown = (mode & 0o777).toString(8).padStart(4, '0');
  return [
    `has secrets, and others can read or change it (mode ${shown}); run: ${closingCommand(shellQuote(file), { uid })}`,
  ];
}
