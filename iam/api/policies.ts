/** Managed policies and their versions. */
import { given } from '../../base/given.ts';
import { QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import { awsAccount } from '../store/aws_policies.ts';
import type { ManagedPolicy } from '../store/entities.ts';
import { countUses, listEntitiesForPolicy, usagesOf } from './attachments.ts';
import type { IamActions, IamCall } from './call.ts';
import { refuseAwsName } from './escalation.ts';
import { pageOf, pathPrefixOf, readPage } from './paging.ts';
import { detailsOf, documentOf, summaryOf } from './shapes.ts';
import { newName, noSuchEntity } from './subjects.ts';

type Version = ManagedPolicy['versions'][number];

export const policyActions: IamActions = {
  async CreatePolicy(call) {
    const { parameters } = call;
    const named = newName(parameters, 'policy');
    refuseAwsName(call.credential, named.name);
    const policy = await call.create('policy', {
      ...named,
      ...given({ description: parameters.optional('Description', { min: 0, max: 1000 }) }),
      tags: parameters.tags(),
      lastVersion: 1,
      defaultVersion: 1,
      versions: [
        {
          number: 1,
          document: parameters.required('PolicyDocument'),
          createdMs: Math.floor(call.signed.nowMs),
        },
      ],
    });
    return describePolicy(call, policy);
  },

  GetPolicy: async (call) => describePolicy(call, await call.read('policy')),
  ListPolicies: listPolicies,
  ListEntitiesForPolicy: listEntitiesForPolicy,

  DeletePolicy: (call) =>
    call.delete('policy', ({ versions }) => ({ 'other versions': versions.length - 1 })),

  async CreatePolicyVersion(call) {
    const document = call.parameters.required('PolicyDocument');
    const isDefault = call.parameters.boolean('SetAsDefault') ?? false;
    let made: Fields = {};
    await call.edit('policy', {}, ({ versions, lastVersion, defaultVersion }, { nowMs }) => {
      const version = { number: lastVersion + 1, document, createdMs: nowMs };
      const numbers = {
        lastVersion: version.number,
        defaultVersion: isDefault ? version.number : defaultVersion,
      };
      made = listedVersion(numbers, version);
      return { ...numbers, versions: [...versions, version] };
    });
    return { PolicyVersion: made };
  },

  async GetPolicyVersion(call) {
    const policy = await call.read('policy');
    const version = namedVersion(call, policy);
    return { PolicyVersion: { ...listedVersion(policy, version), Document: documentOf(version.document) } };
  },

  async ListPolicyVersions(call) {
    const policy = await call.read('policy');
    // The newest version comes first, as in AWS.
    const { items, next } = pageOf(call.parameters, policy.versions, ({ number }) => String(1e15 - number));
    return { Versions: items.map((version) => listedVersion(policy, version)), ...next };
  },

  async SetDefaultPolicyVersion(call) {
    await call.edit('policy', {}, (policy) => ({ defaultVersion: namedVersion(call, policy).number }));
    return undefined;
  },

  async DeletePolicyVersion(call) {
    await call.edit('policy', {}, (policy) => {
      const { number } = namedVersion(call, policy);
      if (number !== policy.defaultVersion)
        return { versions: policy.versions.filter((one) => one.number !== number) };
      throw new QueryError('DeleteConflict', 'Cannot delete the default version of a policy.');
    });
    return undefined;
  },
};

async function listPolicies(call: IamCall): Promise<Fields> {
  const { parameters, accountId } = call;
  const [path, usages] = [pathPrefixOf(parameters), usagesOf(parameters)];
  const accounts = { All: [accountId, awsAccount], AWS: [awsAccount], Local: [accountId] };
  const scope = parameters.choice('Scope', ['All', 'AWS', 'Local']) ?? 'All';
  const onlyUsed = parameters.boolean('OnlyAttached') === true || parameters.has('PolicyUsageFilter');
  call.authorize(arnOf('policy', { accountId, path, name: '' }));
  async function* found(marker = ''): AsyncGenerator<ManagedPolicy> {
    const last = accounts[scope].findIndex((owner) => marker.startsWith(`arn:aws:iam::${owner}:`));
    for (const [at, owner] of accounts[scope].entries()) {
      if (at < last) continue;
      const after = at === last ? marker.slice(marker.lastIndexOf('/') + 1) : undefined;
      for await (const policy of call.directory.list('policy', { accountId: owner, after })) {
        if (!policy.path.startsWith(path)) continue;
        const uses = onlyUsed ? await countUses(call, policy) : undefined;
        // A list shows no documents, and a thousand of them would take much memory.
        const versions = policy.versions.map((version) => ({ ...version, document: '' }));
        if (uses === undefined || usages.some((usage) => uses[usage] > 0)) yield { ...policy, versions };
      }
    }
  }
  const { items, next } = await readPage(parameters, found, (policy) => arnOf('policy', policy));
  return { Policies: await Array.fromAsync(items, (policy) => listedPolicy(call, policy)), ...next };
}

async function listedPolicy(call: IamCall, policy: ManagedPolicy): Promise<Fields> {
  const uses = await countUses(call, policy);
  return {
    ...summaryOf('policy', policy),
    DefaultVersionId: `v${policy.defaultVersion}`,
    AttachmentCount: uses.PermissionsPolicy,
    PermissionsBoundaryUsageCount: uses.PermissionsBoundary,
    IsAttachable: true,
    UpdateDate: new Date(Math.max(policy.createdMs, ...policy.versions.map(({ createdMs }) => createdMs))),
  };
}

async function describePolicy(call: IamCall, policy: ManagedPolicy): Promise<Fields> {
  return {
    Policy: { ...(await listedPolicy(call, policy)), Description: policy.description, ...detailsOf(policy) },
  };
}

function namedVersion(call: IamCall, policy: ManagedPolicy): Version {
  const id = call.parameters.required('VersionId', { max: 32 });
  const version = policy.versions.find(({ number }) => `v${number}` === id);
  if (version === undefined) throw noSuchEntity('policy version', id);
  return version;
}

function listedVersion(
  { defaultVersion }: Pick<ManagedPolicy, 'defaultVersion'>,
  { number, createdMs }: Version,
): Fields {
  return {
    VersionId: `v${number}`,
    IsDefaultVersion: number === defaultVersion,
    CreateDate: new Date(createdMs),
  };
}
