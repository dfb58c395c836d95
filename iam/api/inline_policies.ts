import { isSameName } from '../store/checks.ts';
import type { Entities } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { pageOf } from './paging.ts';
import { documentOf } from './shapes.ts';
import { newNameRule, noSuchEntity, subjects, type HolderKind } from './subjects.ts';

export function inlinePolicyActions(kind: HolderKind): IamActions {
  const { word } = subjects[kind];
  return {
    async [`Put${word}Policy`](call) {
      const name = call.parameters.required('PolicyName', newNameRule);
      const document = call.parameters.required('PolicyDocument');
      await call.edit(kind, {}, ({ inlinePolicies }) => ({
        inlinePolicies: [...inlinePolicies.filter((one) => !isSameName(one.name, name)), { name, document }],
      }));
      return undefined;
    },

    async [`Get${word}Policy`](call) {
      const holder = await call.read(kind);
      const { name, document } = namedPolicy(call, holder);
      return { [`${word}Name`]: holder.name, PolicyName: name, PolicyDocument: documentOf(document) };
    },

    async [`List${word}Policies`](call) {
      const names = (await call.read(kind)).inlinePolicies.map(({ name }) => name);
      const { items, next } = pageOf(call.parameters, names, (name) => name);
      return { PolicyNames: items, ...next };
    },

    async [`Delete${word}Policy`](call) {
      await call.edit(kind, {}, (holder) => {
        const named = namedPolicy(call, holder);
        return { inlinePolicies: holder.inlinePolicies.filter((one) => one !== named) };
      });
      return undefined;
    },
  };
}

function namedPolicy(call: IamCall, holder: Entities[HolderKind]): { name: string; document: string } {
  const name = call.parameters.required('PolicyName', { max: 128 });
  const policy = holder.inlinePolicies.find((one) => isSameName(one.name, name));
  if (policy === undefined) throw noSuchEntity('inline policy', name);
  return policy;
}
