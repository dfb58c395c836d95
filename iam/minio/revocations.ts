/** Keeps a repeated import from removing a Deny. The store can't tell who added one, so each of them stays. */
import { isDeepStrictEqual } from 'node:util';
import type { DirectoryView } from '../store/directory.ts';
import type { Group, User } from '../store/entities.ts';
import { defaultDocument } from '../store/policy_versions.ts';

type Policies = Pick<Group, 'inlinePolicies' | 'attachedPolicies'>;

/** Returns whether a document has a Deny that its successor lacks. */
export function losesDeny(before: string | undefined, after?: string): boolean {
  const staying = denials(after);
  return denials(before).some((old) => !staying.some((statement) => isDeepStrictEqual(statement, old)));
}

function denials(document: string | undefined): unknown[] {
  if (document === undefined) return [];
  const { Statement } = JSON.parse(document) as { Statement: { Effect: string } | { Effect: string }[] };
  return [Statement].flat().filter(({ Effect }) => Effect === 'Deny');
}

/** Adds what has a Deny here to the policies and groups from MinIO. */
export class Revocations {
  /** A line for each thing that stays, although MinIO lacks it. */
  readonly kept: string[] = [];
  readonly #view: DirectoryView;
  readonly #accountId: string;

  constructor(view: DirectoryView, accountId: string) {
    this.#view = view;
    this.#accountId = accountId;
  }

  async policies(subject: string, before: Policies | undefined, planned: Policies): Promise<Policies> {
    if (before === undefined) return planned;
    const inline = new Map(planned.inlinePolicies.map((policy) => [policy.name.toLowerCase(), policy]));
    for (const policy of before.inlinePolicies) {
      if (!losesDeny(policy.document, inline.get(policy.name.toLowerCase())?.document)) continue;
      inline.set(policy.name.toLowerCase(), policy);
      this.kept.push(`${subject} keeps the inline policy '${policy.name}', which has a Deny`);
    }
    return {
      inlinePolicies: [...inline.values()],
      attachedPolicies: await this.#merge(
        `${subject} keeps the policy`,
        [before.attachedPolicies, planned.attachedPolicies],
        (arn) => this.#policyDenies(arn),
      ),
    };
  }

  groups(subject: string, before: User | undefined, planned: readonly string[]): Promise<string[]> {
    return this.#merge(`${subject} keeps the group`, [before?.groups ?? [], planned], async (name) => {
      const group = await this.#view.get({ kind: 'group', accountId: this.#accountId, name });
      if (group.disabled === true) return true;
      const attached = await Promise.all(group.attachedPolicies.map((arn) => this.#policyDenies(arn)));
      return attached.includes(true) || group.inlinePolicies.some(({ document }) => losesDeny(document));
    });
  }

  /** Keeps the stored order, so that equal lists don't count as different. */
  async #merge(
    words: string,
    [before, planned]: readonly [readonly string[], readonly string[]],
    denies: (name: string) => Promise<boolean>,
  ): Promise<string[]> {
    const staying: string[] = [];
    for (const name of before) {
      if (!planned.includes(name)) {
        if (!(await denies(name))) continue;
        this.kept.push(`${words} '${name}', which has a Deny`);
      }
      staying.push(name);
    }
    return [...new Set([...staying, ...planned])];
  }

  async #policyDenies(arn: string): Promise<boolean> {
    return losesDeny(defaultDocument(await this.#view.findPolicy(this.#accountId, arn)));
  }
}
