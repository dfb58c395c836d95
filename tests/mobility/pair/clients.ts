/** What administrators and applications do at one site. */
import type { DirectoryChange } from '../../../iam/store/directory.ts';
import type { EntityName, User } from '../../../iam/store/entities.ts';
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { UserRefusedError } from '../../../iam/store/user_refusals.ts';
import { testActor } from '../../../iam/testing/memory_directory.ts';
import { contentOf } from '../store.ts';
import { kinds, rights, type Right, type Says, type Step } from './script.ts';
import { listVersions, type Listed } from './sight.ts';
import { adminOf, type PairedSite } from './site.ts';

export type IdentityStep = Step<'create' | 'remove' | 'rename' | 'say' | 'hold' | 'disable' | 'key'>;
export type BucketStep = Step<
  'make bucket' | 'delete bucket' | 'bucket policy' | 'lifecycle' | 'put' | 'delete' | 'delete version'
>;

const trustPolicy = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: '*' } }],
});

/** The steps change only fields that the kind has, so the type of a user does for all. */
function named(name: string): EntityName<'user'> {
  return { kind: kinds[name[0] as 'u'], accountId: '1', name };
}

function documentOf(
  { allow = [], deny = [] }: Says,
  more = (_: Right): object => ({ Resource: '*' }),
): string | undefined {
  const Statement = [
    ...allow.map((right) => ({ Effect: 'Allow', Action: rights[right], ...more(right) })),
    ...deny.map((right) => ({ Effect: 'Deny', Action: rights[right], ...more(right) })),
  ];
  return Statement.length === 0 ? undefined : JSON.stringify({ Version: '2012-10-17', Statement });
}

function fieldsOf({ name, says }: Step<'create' | 'say'>): object {
  const document = documentOf(says);
  if (name.startsWith('p')) return { versions: [{ number: 1, document, createdMs: 0 }], defaultVersion: 1 };
  const inlinePolicies = document === undefined ? [] : [{ name: 'own', document }];
  return name.startsWith('r') ? { inlinePolicies, trustPolicy } : { inlinePolicies };
}

/** @param made gets each key that anybody is told */
export async function changeIdentity(site: PairedSite, step: IdentityStep, made: NewKey[]): Promise<void> {
  const name = named(step.name);
  const work = async (change: DirectoryChange): Promise<unknown> => {
    if (step.do === 'create') return change.create(name, fieldsOf(step));
    if (step.do === 'remove') return change.delete(name);
    const held = step.do === 'hold' ? await change.get(named(step.of)) : undefined;
    return change.update(name, (user): Partial<User> => {
      if (step.do === 'rename') return { name: step.to };
      if (step.do === 'say') return fieldsOf(step);
      if (step.do === 'disable') return { disabled: step.disabled };
      if (step.do === 'key') return { keys: changedKeys(user, { step, change, made }) };
      const field = step.of.startsWith('g') ? 'groups' : 'attachedPolicies';
      const has = user[field].some((one) => one.endsWith(step.of));
      if (step.holds) return has ? {} : { [field]: [...user[field], held?.name] };
      return { [field]: user[field].filter((one) => !one.endsWith(step.of)) };
    });
  };
  await site.iam.directory.change(testActor, work).catch((error: unknown) => {
    if (!(error instanceof UserRefusedError)) throw error;
  });
}

function changedKeys(
  { keys }: User,
  { step, change, made }: { step: Step<'key'>; change: DirectoryChange; made: NewKey[] },
): User['keys'] {
  const make = (accessKeyId: string): User['keys'][number] => {
    const { pair, key } = change.makeKey({ accessKeyId, secretAccessKey: `secret-${made.length}` });
    made.push(pair);
    return key;
  };
  if (step.change === 'add') return [...keys, make(`KEY${made.length}`)];
  return keys.flatMap((key, index) => {
    if (index !== step.index % keys.length) return key;
    if (step.change === 'remove') return [];
    if (step.change === 'new secret') return { ...key, sealedSecret: make(key.accessKeyId).sealedSecret };
    return { ...key, disabled: step.change === 'disable' };
  });
}

const tidyingRules = {
  noncurrent: '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
  markers: '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>',
};

interface BucketFacts {
  readonly account: string;
  /** What the owner has listed. */
  readonly versions: readonly Listed[];
  /** Number of the write, which gives it a content of its own. */
  readonly write?: number;
}

/** Acts as the owner of the bucket. Returns the status of the last answer. */
export async function changeBucket(
  site: PairedSite,
  step: BucketStep,
  { account, versions, write = 0 }: BucketFacts,
): Promise<number> {
  const path = `/${step.bucket}`;
  const send = async (line: string, body = ''): Promise<number> =>
    (await site.send(line, { key: adminOf(account), body })).status;
  const set = (subresource: string, body: string | undefined): Promise<number> =>
    send(`${body === undefined ? 'DELETE' : 'PUT'} ${path}?${subresource}`, body);
  const remove = ({ key, versionId }: Listed): Promise<number> =>
    send(`DELETE ${path}/${key}?versionId=${versionId}`);
  switch (step.do) {
    case 'make bucket':
      await send(`PUT ${path}`);
      return set('versioning', '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
    case 'delete bucket':
      // From the oldest, so that none becomes current. A deletion can leave a marker above a version that the site keeps.
      for (let left = versions, round = 0; left.length > 0 && round < 3; round++) {
        for (const version of left.toReversed()) await remove(version);
        left = await listVersions(site, `${account}${path}`);
      }
      return send(`DELETE ${path}`);
    case 'bucket policy': {
      const arn = `arn:aws:s3:::${step.bucket}`;
      const more = (right: Right): object =>
        right === 'read'
          ? { Principal: '*', Resource: `${arn}/*` }
          : { Principal: { AWS: 'arn:aws:iam::000000000003:root' }, Resource: arn };
      return set('policy', documentOf(step.says, more));
    }
    case 'lifecycle': {
      const rule = (id: string, prefix: string, action: string): string =>
        `<Rule><ID>${id}</ID><Filter><Prefix>${prefix}</Prefix></Filter><Status>Enabled</Status>${action}</Rule>`;
      const rules = [
        ...step.prefixes.map((prefix) => rule(prefix, prefix, '<Expiration><Days>1</Days></Expiration>')),
        ...(step.tidies ?? []).map((what) => rule(what, '', tidyingRules[what])),
      ];
      return set(
        'lifecycle',
        rules.length === 0 ? undefined : `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`,
      );
    }
    case 'put':
      return send(`PUT ${path}/${step.key ?? 'k'}`, contentOf(write).toString());
    case 'delete':
      return send(`DELETE ${path}/${step.key ?? 'k'}`);
    case 'delete version': {
      const ofKey = versions.filter(({ key }) => key === (step.key ?? 'k'));
      const version = ofKey[step.index % ofKey.length];
      return version === undefined ? 404 : remove(version);
    }
  }
}
