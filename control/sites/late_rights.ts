/**
 * An identity's new rights wait for what the other site had queued before, as a bucket's grant does. What the same change
 * revokes doesn't wait. So this file finds the state in between, which allows only what both the old and the new one do.
 */
import { isDeepStrictEqual } from 'node:util';
import { commonPolicy, narrowerPolicy, withoutAllows } from '../../auth/policy/narrower.ts';
import { denyAll } from '../../iam/credentials/rights.ts';
import { awsAccount } from '../../iam/store/aws_policies.ts';
import type { Directory } from '../../iam/store/directory.ts';
import { waitingPolicyName, type Kind, type User } from '../../iam/store/entities.ts';
import { defaultDocument } from '../../iam/store/policy_versions.ts';
import { asValues, type Values } from './entries.ts';
import {
  factsOf,
  kindOf,
  resolveIdentity,
  keyBetween,
  type SharedKey,
  type Versions,
} from './identity_facts.ts';
import type { Change, Holding } from './subject.ts';

/**
 * An inline policy that stays at its site. It has the Denys of the groups and policies that its holder is joining or leaving,
 * so that these apply while their Allows don't.
 */
export const guardFact = `inlinePolicies/${waitingPolicyName}`;

export const partAdvice = `make it again here, and delete the inline policy '${waitingPolicyName}' if there is one`;

export interface PolicySources {
  readonly directory: Directory;
  readonly bucketPolicies: () => Promise<string[]>;
}

/** What is known of all identities, with and without the other site's changes. */
interface Surroundings {
  /** Returns the former and the new values of a group or policy, by its ID or the ARN of one of AWS. Empty if it is unknown. */
  readonly statesOf: (id: string) => Promise<readonly Values[]>;
  /** Returns whether any policy has a condition on an identity's tags. */
  readonly doTagsMatter: () => Promise<boolean>;
}

type Inline = User['inlinePolicies'][number];

export function holdingOfRights(sources: PolicySources): Holding {
  return {
    ownFact: guardFact,
    narrow: async (changes, states) => {
      const around = surroundingsOf(sources, states);
      const narrowed = new Map<string, Values>();
      for (const change of changes) narrowed.set(change.name, await whileWaiting(change, around));
      return narrowed;
    },
  };
}

function surroundingsOf(
  { directory, bucketPolicies }: PolicySources,
  states: readonly ReadonlyMap<string, Values>[],
): Surroundings {
  const searchTags = async (): Promise<boolean> =>
    [...(await bucketPolicies()), ...states.flatMap((all) => [...all.values()])].some((one) =>
      /(?:Principal|Resource)Tag\//i.test(JSON.stringify(one)),
    );
  let doTagsMatter: Promise<boolean> | undefined;
  return {
    doTagsMatter: () => (doTagsMatter ??= searchTags()),
    statesOf: async (id) => {
      if (!id.startsWith('arn:'))
        return states
          .map((all) => all.get(`group/${id}`) ?? all.get(`policy/${id}`))
          .filter((one) => one !== undefined);
      const policy = await directory.findPolicy(awsAccount, id);
      return policy === undefined ? [] : [factsOf('policy', policy)];
    },
  };
}

/** Returns the values that an entity has while it waits. */
async function whileWaiting(change: Change, around: Surroundings): Promise<Values> {
  const { after, waiting } = change;
  if (after['id'] === undefined || after['name'] === undefined) return whileDeleted(change, around);
  const before = change.before['id'] === undefined ? withoutRights(after) : change.before;
  const values = { ...after };
  const denys: string[] = [];
  for (const fact of waiting) {
    const [[field = ''], earlier, later] = [fact.split('/', 1), before[fact], after[fact]];
    if (isDeepStrictEqual(earlier, later)) continue;
    if (field === 'groups' || field === 'attachedPolicies') {
      values[fact] = undefined;
      denys.push(...(await documentsOf((later ?? earlier) as string, around)));
    } else values[fact] = between(fact, { earlier, later });
    if (await hasNoMiddle(kindOf(change.name), { field, earlier, later }, around)) {
      values[fact] = later;
      denys.push(denyAll);
    }
  }
  let document = (values[guardFact] as Inline | undefined)?.document;
  for (const text of denys) document = narrowerPolicy(text, document);
  return asValues({ ...values, [guardFact]: document && { name: waitingPolicyName, document } });
}

/** People who sign in hold groups and policies by name, so the Denys of a deleted one must stay where they are. */
async function whileDeleted({ name, before, after, waiting }: Change, around: Surroundings): Promise<Values> {
  const kind = kindOf(name);
  if ((kind !== 'group' && kind !== 'policy') || !waiting.includes('id') || !('id' in before)) return after;
  const denys = await documentsOf(before['id'] as string, around);
  if (denys.every((text) => narrowerPolicy(text, undefined) === undefined)) return after;
  return whileWaiting(
    { name, before, after: asValues(withoutRights(before)), waiting: Object.keys(before) },
    around,
  );
}

/** Returns whether no state allows only what both values do. The holder then has the new one, and is denied everything. */
async function hasNoMiddle(
  kind: Kind,
  { field, earlier, later }: { readonly field: string; readonly earlier: unknown; readonly later: unknown },
  around: Surroundings,
): Promise<boolean> {
  // People who sign in get their groups by name.
  if (kind === 'group') return field === 'name' && earlier !== undefined;
  if (kind !== 'user' && kind !== 'role') return false;
  if (field === 'tags') return around.doTagsMatter();
  if (earlier === undefined) return false;
  if (field !== 'boundary') return field === 'name' || field === 'path';
  // A boundary that is deleted can't stay meanwhile.
  return (
    later !== undefined || (await around.statesOf(earlier as string)).some((values) => !('id' in values))
  );
}

/** A new entity starts from these values. It can't simply wait, because it may deny something to a person who signs in. */
function withoutRights(values: Values): Values {
  const rights = /^(?:keys|groups|attachedPolicies|inlinePolicies|clientIds)\/|^loginProfile$/;
  const { admin, grants, trustPolicy } = values;
  const policy = values['versions'] as Versions | undefined;
  return {
    ...Object.fromEntries(Object.entries(values).filter(([fact]) => !rights.test(fact))),
    admin: admin === undefined ? undefined : false,
    grants: grants === undefined ? undefined : [],
    trustPolicy: typeof trustPolicy === 'string' ? withoutAllows(trustPolicy) : undefined,
    versions: policy && {
      ...policy,
      versions: policy.versions.map((one) => ({ ...one, document: withoutAllows(one.document) })),
    },
  };
}

function between(fact: string, { earlier, later }: Record<'earlier' | 'later', unknown>): unknown {
  const [field = ''] = fact.split('/', 1);
  // With what a provider says of a person, that person could also sign in at this site.
  if (['tags', 'external'].includes(field)) return later;
  if (field === 'keys' && earlier !== undefined && later !== undefined)
    return keyBetween(earlier as SharedKey, later as SharedKey);
  if (field === 'loginProfile') {
    const [old, recent] = [earlier, later] as User['loginProfile'][];
    return old?.hash === recent?.hash ? later : undefined;
  }
  return resolveIdentity({ fact, earlier, later }, undefined, commonPolicy);
}

/** Returns the policies that a group or a managed policy brings to its holder. */
async function documentsOf(id: string, around: Surroundings): Promise<string[]> {
  const states = await around.statesOf(id);
  const documents = states.length === 0 ? [denyAll] : [];
  for (const [fact, value] of states.flatMap((values) => Object.entries(values))) {
    if (fact === 'disabled' && value === true) documents.push(denyAll);
    else if (fact.startsWith('inlinePolicies/')) documents.push((value as Inline).document);
    else if (fact.startsWith('attachedPolicies/'))
      documents.push(...(await documentsOf(value as string, around)));
    else if (fact === 'versions') documents.push(defaultDocument(value as Versions) ?? denyAll);
  }
  return documents;
}
