/** Says in which ways a change gives more access, one line for each. */
import { isDeepStrictEqual } from 'node:util';
import type { PolicyGrant } from '../../auth/credentials.ts';
import { coversPattern } from '../../auth/policy/grants.ts';
import type {
  AccessKey,
  Entities,
  Kind,
  ManagedPolicy,
  OidcProvider,
  Role,
  User,
} from '../store/entities.ts';

type AnyEntity = Partial<Omit<User, 'disabled'> & Entities['group'] & Role & ManagedPolicy & OidcProvider>;

/** Documents aren't compared by their meaning. Any that comes may allow more, and any that goes may have denied something. */
export function widenedAccess(
  kind: Kind,
  change: { readonly before: Entities[Kind]; readonly after: Entities[Kind] },
): string[] {
  const [before, after]: [AnyEntity, AnyEntity] = [change.before, change.after];
  const differs = (field: keyof AnyEntity): boolean => !isDeepStrictEqual(before[field], after[field]);
  const lines = [];
  if (after.admin === true && differs('admin')) lines.push('becomes an administrator');
  if (before.disabled === true && differs('disabled')) lines.push('is enabled');
  if (differs('accountId')) lines.push(`moves from account '${before.accountId}' to '${after.accountId}'`);
  lines.push(...gains(before.grants ?? [], after.grants ?? []));
  const [had, has] = [sourcesOf(before), sourcesOf(after)];
  for (const [source, document] of has)
    if (had.get(source) !== document)
      lines.push(`gets ${had.has(source) ? 'another text for ' : ''}${source}`);
  for (const source of had.keys()) if (!has.has(source)) lines.push(`loses ${source}, and any Deny in it`);
  if (before.boundary !== undefined && differs('boundary'))
    lines.push(
      after.boundary === undefined ? 'loses its permissions boundary' : `gets the boundary ${after.boundary}`,
    );
  if (differs('defaultVersion')) lines.push('gets another document, which may allow more');
  if (differs('trustPolicy')) lines.push('gets another trust policy, which may admit more callers');
  if ((after.maxSessionS ?? 0) > (before.maxSessionS ?? 0)) lines.push('allows longer sessions');
  if (differs('clientIds') || differs('thumbprints') || differs('url')) lines.push('may accept more tokens');
  if (differs('name') || differs('path') || differs('tags') || differs('hasAwsId'))
    lines.push('gets another ARN, ID or other tags, which policies may treat differently');
  const ofKeys = (after.keys ?? []).flatMap((key) => {
    const old = before.keys?.find(({ accessKeyId }) => accessKeyId === key.accessKeyId);
    if (old === undefined) lines.push(`gets the new key '${key.accessKeyId}'`);
    return old === undefined ? [] : widenedForKey(old, key, after);
  });
  return [...lines.map((line) => `${kind} '${change.after.name}' ${line}`), ...ofKeys];
}

/** Returns where an entity has its policies from, with the text of those that it holds itself. */
function sourcesOf({
  inlinePolicies = [],
  attachedPolicies = [],
  groups = [],
}: AnyEntity): Map<string, string> {
  return new Map([
    ...inlinePolicies.map(({ name, document }) => [`the inline policy '${name}'`, document] as const),
    ...attachedPolicies.map((arn) => [`the policy ${arn}`, ''] as const),
    ...groups.map((name) => [`the group '${name}'`, ''] as const),
  ]);
}

function widenedForKey(before: AccessKey, after: AccessKey, user: AnyEntity): string[] {
  const { expiresMs = Infinity, policy } = after.terms ?? {};
  const earlier = before.terms?.policy;
  const lines = [];
  if (before.disabled && !after.disabled) lines.push('is enabled');
  if (expiresMs > (before.terms?.expiresMs ?? Infinity)) {
    lines.push(
      expiresMs === Infinity ? 'no longer expires' : `expires later, at ${new Date(expiresMs).toISOString()}`,
    );
  }
  if (earlier !== undefined && earlier !== policy) {
    const whole = `all rights of ${user.admin === true ? 'the administrator' : 'user'} '${user.name}'`;
    if (policy === undefined) lines.push(`loses its policy and gets ${whole}`);
    else if (typeof earlier === 'string' || typeof policy === 'string')
      lines.push('gets another policy, which may allow more');
    else lines.push(...gains(earlier, policy));
  }
  return lines.map((line) => `key '${after.accessKeyId}' ${line}`);
}

/** Names each action that no single earlier grant includes. So it may name too much, but never too little. */
function gains(before: readonly PolicyGrant[], after: readonly PolicyGrant[]): string[] {
  const unchanged = new Set(before.map((grant) => JSON.stringify(grant)));
  return after.flatMap((grant) => {
    if (unchanged.has(JSON.stringify(grant))) return [];
    const earlier = before.filter(({ bucket }) => coversPattern(bucket, grant.bucket));
    const held = new Set(earlier.flatMap(({ actions }) => actions.map(comparable)));
    const gained = grant.actions.filter(
      (action) => !held.values().some((pattern) => coversPattern(pattern, comparable(action))),
    );
    return gained.length === 0 ? [] : [`gains ${gained.join(', ')} on '${grant.bucket}'`];
  });
}

function comparable(action: string): string {
  return action === '*' ? 's3:*' : action.toLowerCase();
}
