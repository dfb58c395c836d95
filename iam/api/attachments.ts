/** The uses of managed policies: attached to a user, group or role, or as a permissions boundary. */
import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { Holding } from '../store/directory.ts';
import type { ManagedPolicy } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { pageOf, pathPrefixOf, readPage } from './paging.ts';
import { arnRule, nameParameter, noSuchEntity, subjects, type HolderKind } from './subjects.ts';

export function attachmentActions(kind: HolderKind): IamActions {
  const { word } = subjects[kind];
  return {
    async [`Attach${word}Policy`](call) {
      const policyArn = nameParameter(call.parameters, 'policy');
      await call.edit(kind, { policyArn }, async ({ attachedPolicies }, change) => {
        await call.requirePolicy(change, policyArn);
        return { attachedPolicies: [...new Set([...attachedPolicies, policyArn])] };
      });
      return undefined;
    },

    async [`Detach${word}Policy`](call) {
      const policyArn = nameParameter(call.parameters, 'policy');
      await call.edit(kind, { policyArn }, ({ attachedPolicies }) => {
        if (!attachedPolicies.includes(policyArn)) throw noSuchEntity('attached policy', policyArn);
        return { attachedPolicies: attachedPolicies.filter((arn) => arn !== policyArn) };
      });
      return undefined;
    },

    async [`ListAttached${word}Policies`](call) {
      const prefix = pathPrefixOf(call.parameters);
      const arns = (await call.read(kind)).attachedPolicies.filter((arn) =>
        arn.slice(arn.indexOf('/'), arn.lastIndexOf('/') + 1).startsWith(prefix),
      );
      const { items, next } = pageOf(call.parameters, arns, (arn) => arn);
      const policies = items.map((arn) => ({
        PolicyName: arn.slice(arn.lastIndexOf('/') + 1),
        PolicyArn: arn,
      }));
      return { AttachedPolicies: policies, ...next };
    },
  };
}

export function boundaryActions(kind: 'user' | 'role'): IamActions {
  const { word } = subjects[kind];
  return {
    async [`Put${word}PermissionsBoundary`](call) {
      const boundary = call.parameters.required('PermissionsBoundary', arnRule);
      await call.edit(kind, { boundary }, async (_, change) => {
        await call.requirePolicy(change, boundary);
        return { boundary };
      });
      return undefined;
    },

    async [`Delete${word}PermissionsBoundary`](call) {
      await call.edit(kind, {}, ({ boundary, name }) => {
        if (boundary === undefined) throw noSuchEntity(`permissions boundary of the ${kind}`, name);
        return { boundary: undefined };
      });
      return undefined;
    },
  };
}

export type Usage = 'PermissionsPolicy' | 'PermissionsBoundary';

/** Counts the entities of the caller's account that use a managed policy, by the kind of use. */
export async function countUses(
  { directory, accountId }: IamCall,
  policy: ManagedPolicy,
): Promise<Record<Usage, number>> {
  const count = (usage: Usage): Promise<number> =>
    directory.countHolders(accountId, holdingOf(policy, usage));
  return {
    PermissionsPolicy: await count('PermissionsPolicy'),
    PermissionsBoundary: await count('PermissionsBoundary'),
  };
}

function holdingOf(policy: ManagedPolicy, usage: Usage): Holding {
  const arn = arnOf('policy', policy);
  return usage === 'PermissionsPolicy' ? { attached: arn } : { boundary: arn };
}

/** Returns the kinds of use that a call asks for. */
export function usagesOf(parameters: Parameters): Usage[] {
  const all: Usage[] = ['PermissionsPolicy', 'PermissionsBoundary'];
  const chosen = parameters.choice('PolicyUsageFilter', all);
  return chosen === undefined ? all : [chosen];
}

export async function listEntitiesForPolicy(call: IamCall): Promise<Fields> {
  const { parameters, directory, accountId } = call;
  const prefix = pathPrefixOf(parameters);
  const only = parameters.choice('EntityFilter', ['User', 'Group', 'Role']);
  const policy = await call.read('policy');
  const of = usagesOf(parameters).map((usage) => holdingOf(policy, usage));
  async function* holders(marker = ''): AsyncGenerator<{ word: string; name: string; id: string }> {
    const [lastWord = '', lastName] = marker.split('/');
    for (const kind of ['group', 'role', 'user'] as const) {
      const { word } = subjects[kind];
      if (word < lastWord || word !== (only ?? word)) continue;
      const after = word === lastWord ? lastName : undefined;
      for await (const { name, id, path } of directory.listHolders({ accountId, kind, of, after }))
        if (path.startsWith(prefix)) yield { word, name, id };
    }
  }
  const { items, next } = await readPage(parameters, holders, ({ word, name }) => `${word}/${name}`);
  const listed = (wanted: string): Fields[] =>
    items.flatMap(({ word, name, id }) =>
      word === wanted ? [{ [`${word}Name`]: name, [`${word}Id`]: id }] : [],
    );
  return { PolicyUsers: listed('User'), PolicyGroups: listed('Group'), PolicyRoles: listed('Role'), ...next };
}
