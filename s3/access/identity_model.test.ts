/** Compares decisions with plain models that share no code with the evaluator. `decide.test.ts` does so for ACLs. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { Credential, Limit, PolicyGrant } from '../../auth/credentials.ts';
import { credentialValues } from '../../auth/policy/condition_keys.ts';
import { evaluateAccess } from '../../auth/policy/access.ts';
import type { Bucket } from '../../backend/backend.ts';
import { accessPolicies } from './condition_keys.ts';
import { answerOf } from './decide.ts';

const seed = 20_261_226;
const policies = accessPolicies();

interface Rule {
  readonly effect: 'Allow' | 'Deny';
  readonly action: string;
  readonly notAction: boolean;
  readonly resource: string;
  readonly notResource: boolean;
  readonly referer: string | undefined;
  /** Only bucket policies use it. */
  readonly principal: string;
}

const arns = {
  user: 'arn:aws:iam::111:user/ann',
  role: 'arn:aws:sts::111:assumed-role/ann/s',
  external: 'arn:aws:sts::111:federated-user/corp/ann',
};
const roleArn = 'arn:aws:iam::111:role/ann';
const principals = {
  user: { kind: 'user', path: '/' },
  role: { kind: 'role', name: 'ann', path: '/', id: 'AROA1', sessionName: 's' },
  external: { kind: 'external', provider: 'corp', subject: 'ann' },
} as const;

const seldom = <T>(usual: T, rare: T): fc.Arbitrary<T> => fc.constantFrom(usual, usual, usual, usual, rare);
const rules = fc.array(
  fc.record<Rule>({
    effect: seldom('Allow', 'Deny'),
    action: fc.constantFrom('*', 's3:*', 's3:get*', 's3:GetObject', 's3:Put*'),
    notAction: seldom(false, true),
    resource: fc.constantFrom('*', 'b*', 'b', 'b/*', 'b/${aws:username}/*', '?/b?b/*'),
    notResource: seldom(false, true),
    referer: seldom(undefined, 'a'),
    principal: fc.constantFrom('*', '111', '222', roleArn, ...Object.values(arns)),
  }),
  { minLength: 1, maxLength: 3 },
);
const grants = fc.array(
  fc.record({
    bucket: fc.constantFrom('*', 'b', 'c', '*b', 'b/*'),
    actions: fc.array(fc.constantFrom('*', 's3:*', 's3:GetObject', 's3:put*'), { maxLength: 2 }),
  }),
  { maxLength: 2 },
);
const rightsList = fc.array(
  fc.oneof(
    rules.map((list) => ({ rules: list })),
    grants.map((list) => ({ grants: list })),
  ),
  { maxLength: 2 },
);
const worlds = fc.record({
  kind: fc.constantFrom('user', 'role', 'external'),
  grants,
  identity: rightsList,
  limits: fc.array(
    fc.record({ kind: fc.constantFrom<Limit['kind'][]>('key', 'boundary', 'session'), list: rightsList }),
    { maxLength: 2 },
  ),
  owner: seldom('111', '222'),
  bucketRules: fc.option(rules, { nil: undefined }),
  request: fc.constantFrom(
    ['s3:GetObject', 'b/ann/k'],
    ['s3:GetObject', 'b/bob/k'],
    ['s3:PutObject', 'b/ann/b'],
    ['s3:ListBucket', 'b'],
    ['s3:PutBucketPolicy', 'b'],
  ),
  referer: fc.constantFrom('a', undefined),
});
type World = typeof worlds extends fc.Arbitrary<infer T> ? T : never;
type RightsList = World['identity'];

function like(pattern: string, text: string): boolean {
  return new RegExp(`^${pattern.replaceAll('*', '.*').replaceAll('?', '.')}$`).test(text);
}

function grantsCover(list: readonly PolicyGrant[], action: string, bucket: string): boolean {
  return list.some(
    (grant) =>
      like(grant.bucket, bucket) &&
      grant.actions.some((one) => like(one.toLowerCase(), action.toLowerCase())),
  );
}

function model(world: World): string {
  const [action, path] = world.request;
  const applies = (rule: Rule): boolean =>
    like(rule.action.toLowerCase(), action.toLowerCase()) !== rule.notAction &&
    like(rule.resource.replace('${aws:username}', world.kind === 'user' ? 'ann' : 'nobody'), path) !==
      rule.notResource &&
    (rule.referer === undefined || rule.referer === world.referer);
  const says = (effect: string, list: RightsList): boolean =>
    list.some((rights) =>
      'rules' in rights
        ? rights.rules.some((rule) => rule.effect === effect && applies(rule))
        : effect === 'Allow' && grantsCover(rights.grants, action, 'b'),
    );
  if (says('Deny', world.identity) || world.limits.some(({ list }) => says('Deny', list)))
    return 'explicitDeny';
  const unmet = world.limits.filter(({ list }) => !says('Allow', list)).map(({ kind }) => kind);
  if (unmet.includes('key')) return 'implicitDeny';
  const isOwnAllowed = unmet.length === 0 && says('Allow', [{ grants: world.grants }, ...world.identity]);
  if (action === 's3:PutBucketPolicy') {
    if (world.owner !== '111') return 'implicitDeny';
    const hasAll = world.grants.some(
      ({ bucket, actions }) => bucket === '*' && actions.some((one) => /^(s3:)?\*$/.test(one)),
    );
    if (world.kind === 'user' && hasAll && isOwnAllowed) return 'allowed';
  }
  const names = ['*', '111', arns[world.kind], ...(world.kind === 'role' ? [roleArn] : [])];
  const about = (world.bucketRules ?? []).filter((rule) => applies(rule) && names.includes(rule.principal));
  if (about.some(({ effect }) => effect === 'Deny')) return 'explicitDeny';
  const isAllowed =
    world.owner === '111'
      ? isOwnAllowed ||
        about.some(
          ({ principal }) => principal === arns[world.kind] || (principal !== '111' && unmet.length === 0),
        )
      : isOwnAllowed && about.length > 0;
  return isAllowed ? 'allowed' : 'implicitDeny';
}

function documentOf(list: readonly Rule[], options: { readonly withPrincipals: boolean }): string {
  const statements = list.map((rule) => ({
    Effect: rule.effect,
    Principal: options.withPrincipals ? { AWS: rule.principal } : undefined,
    [rule.notAction ? 'NotAction' : 'Action']: rule.action,
    [rule.notResource ? 'NotResource' : 'Resource']: `arn:aws:s3:::${rule.resource}`,
    Condition: rule.referer === undefined ? undefined : { StringEquals: { 'aws:Referer': rule.referer } },
  }));
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

const ann = { accessKeyId: 'k', secretAccessKey: 's', accountId: '111', displayName: 'ann', admin: false };

function bucketOf(name: string, owner: string, policy?: string): Bucket {
  const settings: Bucket['settings'] = new Map(policy === undefined ? [] : [['policy', policy]]);
  return { name, owner: { id: owner, displayName: '' }, createdMs: 0, region: '', public: false, settings };
}

function decisionIn(world: World): string {
  const named = (list: RightsList) =>
    list.map((one) => ({
      source: '',
      rights: 'rules' in one ? documentOf(one.rules, { withPrincipals: false }) : one.grants,
    }));
  const credential: Credential = {
    ...ann,
    principal: principals[world.kind],
    policy: world.grants,
    policies: named(world.identity),
    limits: world.limits.map(({ kind, list }) => ({ kind, policies: named(list) })),
  };
  const [action, path] = world.request;
  const policy = world.bucketRules && documentOf(world.bucketRules, { withPrincipals: true });
  const values = (key: string): readonly string[] | undefined =>
    key === 'aws:referer' && world.referer !== undefined
      ? [world.referer]
      : credentialValues(credential)(key);
  const bucket = bucketOf('b', world.owner, policy);
  return answerOf({ credential, action, bucket, key: path.slice(2), object: undefined, values }, policies)
    .decision;
}

it('decides by grants, identity policies, limits and the bucket policy as the model does', async () => {
  const seen = new Map<string, number>();
  const agrees = (world: World): boolean => {
    const decision = decisionIn(world);
    seen.set(decision, (seen.get(decision) ?? 0) + 1);
    return decision === model(world);
  };
  await fc.assert(fc.property(worlds, agrees), { seed, numRuns: 3000 });
  expect([...seen.values()].filter((count) => count > 300)).toHaveLength(3);
});

it("decides by grants and a key's grants from the bucket's name alone", async () => {
  const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 3 });
  const anyGrants = fc.array(
    fc.record({
      bucket: textOf('a', 'b', '/', '*', '*', '?'),
      actions: fc.array(fc.constantFrom('*', 's3:*', 'S3:GET*', 's3:?etObject', 's3:GetObjec', '*Buckets'), {
        maxLength: 2,
      }),
    }),
    { maxLength: 3 },
  );
  const cases = fc.record({
    policy: anyGrants,
    keyGrants: fc.option(anyGrants),
    name: textOf('a', 'b'),
    key: textOf('a', 'b', '/'),
  });
  const check = fc.property(cases, ({ policy, keyGrants, name, key }) => {
    const limits =
      keyGrants === null ? [] : [{ kind: 'key', policies: [{ source: '', rights: keyGrants }] } as const];
    const asked = {
      credential: { ...ann, policy, limits },
      action: name === '' ? 's3:ListAllMyBuckets' : 's3:GetObject',
      values: () => undefined,
    };
    const isGranted = [policy, keyGrants ?? policy].every((list) => grantsCover(list, asked.action, name));
    const resource = name === '' ? '*' : `arn:aws:s3:::${name}/${key}`;
    expect(evaluateAccess({ ...asked, resource, resourceAccount: '111' }).decision === 'allowed').toBe(
      isGranted,
    );
    const { decision } = answerOf(
      { ...asked, bucket: bucketOf(name, '111'), key, object: undefined },
      policies,
    );
    expect(decision === 'allowed').toBe(isGranted);
  });
  await fc.assert(check, { seed, numRuns: 2000 });
});
