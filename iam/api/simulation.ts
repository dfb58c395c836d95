/** https://docs.aws.amazon.com/IAM/latest/APIReference/API_SimulatePrincipalPolicy.html */
import { setImmediate } from 'node:timers/promises';
import type { Credential, NamedPolicy } from '../../auth/credentials.ts';
import {
  checkDocument,
  evaluateAccess,
  type ExplainAccess,
  type Explanation,
} from '../../auth/policy/access.ts';
import { simulatedValues } from '../../auth/policy/simulated_values.ts';
import type { Position } from '../../auth/policy/places.ts';
import {
  rightsOfExternal,
  rightsOfRole,
  rightsOfUser,
  type CredentialRights,
} from '../credentials/rights.ts';
import { QueryError } from '../query/errors.ts';
import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { DirectoryView } from '../store/directory.ts';
import type { Role, User } from '../store/entities.ts';
import type { IamActions, IamCall } from './call.ts';
import { pageOf } from './paging.ts';
import { arnRule, noSuchEntity } from './subjects.ts';

const maxMembers = 100;
const principalPattern = /^arn:aws:iam::([^:]*):(user|group|role)\//;
const unsupported = ['ResourceHandlingOption', 'PolicyExclusionList', 'OrderedOrganizationPolicyInputList'];

export const simulationActions: IamActions = {
  async SimulatePrincipalPolicy(call) {
    const rights = await call.directory.read((view) => rightsOfSource(call, view));
    return simulate(call, { rights, explain: call.options.explain });
  },

  SimulateCustomPolicy(call) {
    const { parameters, accountId } = call;
    call.authorize('*');
    if (parameters.members('PolicyInputList', maxMembers).length === 0) {
      throw new QueryError('ValidationError', 'The parameter PolicyInputList is required.');
    }
    const rights = { accountId, displayName: '', admin: false, policy: [] };
    return simulate(call, {
      rights,
      explain: parameters.has('ResourcePolicy') ? call.options.explain : withoutBuckets(call),
    });
  },
};

/** Evaluates the caller's documents alone. */
function withoutBuckets({ signed }: IamCall): ExplainAccess {
  const facts = { nowMs: signed.nowMs, region: signed.values('aws:requestedregion')?.[0] };
  return async (simulation) => {
    const { values, missing } = simulatedValues(simulation, facts);
    return {
      ...evaluateAccess({ ...simulation, values, dialect: signed.dialect }),
      missingKeys: [...missing],
      bucketAccount: undefined,
    };
  };
}

async function rightsOfSource(call: IamCall, view: DirectoryView): Promise<CredentialRights> {
  const { accountId } = call;
  const arn = call.parameters.required('PolicySourceArn', { ...arnRule, pattern: principalPattern });
  const kind = principalPattern.exec(arn)?.[2] as 'user' | 'group' | 'role';
  const found = await view.find({ kind, accountId, name: arn.slice(arn.lastIndexOf('/') + 1) });
  const entity = found !== undefined && arnOf(kind, found) === arn ? found : undefined;
  call.authorize(arn, { entity });
  if (entity === undefined) throw noSuchEntity(kind, arn);
  if (kind === 'role') return rightsOfRole(view, { role: entity as Role, sessionName: 'simulation' });
  if (kind === 'user') {
    const rights = await rightsOfUser(view, entity as User);
    if (rights === undefined)
      throw new QueryError('InvalidInput', `The user ${entity.name} is disabled, so it may do nothing.`);
    return rights;
  }
  // A group stands for a member whom no policy names.
  const member = {
    provider: 'simulation',
    subject: '',
    displayName: '',
    admin: false,
    policies: [],
    context: {},
  };
  return rightsOfExternal(view, { accountId, identity: { ...member, groups: [entity.name] } });
}

async function simulate(
  call: IamCall,
  { rights, explain }: { readonly rights: CredentialRights; readonly explain: ExplainAccess },
): Promise<Fields> {
  const { parameters, accountId } = call;
  const refused = unsupported.find((name) => parameters.has(name));
  if (refused !== undefined)
    throw new QueryError('NotImplemented', `s3d doesn't have the parameter ${refused}.`);
  const actions = parameters.list('ActionNames', { max: 128, pattern: /^[\w-]+:\w+$/, maxMembers });
  if (actions.length === 0) throw new QueryError('ValidationError', 'The parameter ActionNames is required.');
  const resources = parameters.list('ResourceArns', { max: 2048, maxMembers });
  const context = contextOf(parameters);
  const owner = parameters
    .optional('ResourceOwner', { max: 2048, pattern: /^arn:aws:iam::[^:]+:/ })
    ?.split(':')[4];
  const common = {
    credential: credentialOf(parameters, rights),
    bucketPolicy: parameters.optional('ResourcePolicy'),
    isConfined: true,
    values: (key: string) => context.get(key),
  };
  const questions = actions.flatMap((action) =>
    (resources.length === 0 ? ['*'] : resources).map((resource) => ({ action, resource })),
  );
  if (
    common.bucketPolicy !== undefined &&
    !questions.every(({ resource }) => resource.startsWith('arn:aws:s3:::'))
  ) {
    throw new QueryError(
      'InvalidInput',
      'ResourcePolicy is a bucket policy, so ResourceArns must name buckets or objects.',
    );
  }
  const { items, next } = pageOf(parameters, [...questions.entries()], ([at]) => String(at).padStart(5, '0'));
  const results: Fields[] = [];
  for (const [, { action, resource }] of items) {
    const inArn = /^arn:aws:iam::(\d+):/.exec(resource)?.[1];
    const answer = await explain({
      ...common,
      action,
      resource,
      resourceAccount: inArn ?? owner ?? accountId,
    });
    results.push({ EvalActionName: action, EvalResourceName: resource, ...resultOf(answer, accountId) });
    // One evaluation may take as long as that of a real request, so others get their turn in between.
    await setImmediate();
  }
  return { EvaluationResults: results, ...next };
}

/** Adds the documents and the caller that the parameters give. */
function credentialOf(parameters: Parameters, rights: CredentialRights): Credential {
  const boundary = documentsOf(parameters, 'PermissionsBoundaryPolicyInputList');
  const caller = parameters.optional('CallerArn', { ...arnRule, pattern: /^arn:aws:iam::[^:]*:user\// });
  if (caller !== undefined && caller.split(':')[4] !== rights.accountId) {
    throw new QueryError('InvalidInput', 'CallerArn must name a user of your account.');
  }
  const nameAt = (caller?.lastIndexOf('/') ?? 0) + 1;
  return {
    ...rights,
    accessKeyId: '',
    secretAccessKey: '',
    policies: [...(rights.policies ?? []), ...documentsOf(parameters, 'PolicyInputList')],
    ...(boundary.length > 0 && {
      admin: false,
      isOfAdmin: rights.admin,
      limits: [{ kind: 'boundary', policies: boundary }],
    }),
    ...(caller !== undefined && {
      displayName: caller.slice(nameAt),
      principal: { kind: 'user', path: caller.slice(caller.indexOf('/'), nameAt) },
    }),
  };
}

function documentsOf(parameters: Parameters, list: string): NamedPolicy[] {
  return parameters.list(list, { maxMembers: 20 }).map((rights, at) => {
    checkDocument(rights, 'identity');
    return { source: `${list}.${at + 1}`, rights };
  });
}

/** A value gets its type from the operator that compares it, so `ContextKeyType` isn't needed. */
function contextOf(parameters: Parameters): Map<string, readonly string[]> {
  return new Map(
    parameters
      .members('ContextEntries', maxMembers)
      .map((entry) => [
        parameters.required(`${entry}.ContextKeyName`, { max: 256 }).toLowerCase(),
        parameters.list(`${entry}.ContextKeyValues`, { min: 0, max: 2048, maxMembers }),
      ]),
  );
}

function resultOf({ decision, by, missingKeys, bucketAccount }: Explanation, accountId: string): Fields {
  // About another account's bucket, the caller learns no more than a real request would tell.
  if ((bucketAccount ?? accountId) !== accountId) {
    return {
      EvalDecision: decision === 'allowed' ? decision : 'implicitDeny',
      MatchedStatements: [],
      MissingContextValues: [],
    };
  }
  const span = by?.statement?.span;
  const matched = {
    SourcePolicyId: by?.source,
    StartPosition: positionOf(span?.start),
    EndPosition: positionOf(span?.end),
  };
  return {
    EvalDecision: decision,
    MatchedStatements: by === undefined || decision === 'implicitDeny' ? [] : [matched],
    MissingContextValues: missingKeys,
    PermissionsBoundaryDecisionDetail:
      by?.limit === 'boundary' ? { AllowedByPermissionsBoundary: false } : undefined,
  };
}

function positionOf(position: Position | undefined): Fields | undefined {
  return position && { Line: position.line, Column: position.column };
}
