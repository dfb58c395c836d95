/** MinIO's policies are managed policies of the caller's account. A built-in one is stored when it is first attached. */
import { setImmediate } from 'node:timers/promises';
import { PolicyError } from '../../../auth/errors.ts';
import { minioMistake, withoutPrincipals, withUsualNames } from '../../../auth/policy/minio/acceptance.ts';
import { refuseAwsName } from '../../../iam/api/escalation.ts';
import {
  builtInPolicies,
  keepPolicy,
  shownPolicy,
  unknownAction,
} from '../../../auth/policy/minio/documents.ts';
import { checkStrictly, type PolicyUse } from '../../../auth/policy/minio/strict_acceptance.ts';
import { problemOf } from '../../../iam/minio/plan.ts';
import { arnOf } from '../../../iam/store/arns.ts';
import { nameOf, type ManagedPolicy } from '../../../iam/store/entities.ts';
import { defaultDocument, withVersion } from '../../../iam/store/policy_versions.ts';
import { UserRefusedError } from '../../../iam/store/user_refusals.ts';
import { z } from 'zod';
import type { MinioCall } from '../call.ts';
import { badRequest } from '../refusals.ts';
import type { MinioRoute } from '../route.ts';
import { inTransaction, noSuch, Scope, timeOf } from './entities.ts';
import { storedName } from './stored_names.ts';

export const policyRoutes: readonly MinioRoute[] = [
  {
    method: 'PUT',
    path: 'add-canned-policy',
    action: 'admin:CreatePolicy',
    needs: ['CreatePolicy', 'CreatePolicyVersion'],
    body: 'plain',
    handle: putPolicy,
  },
  {
    method: 'GET',
    path: 'info-canned-policy',
    action: 'admin:GetPolicy',
    needs: ['GetPolicy'],
    handle: policyInfo,
  },
  {
    method: 'GET',
    path: 'list-canned-policies',
    action: 'admin:ListUserPolicies',
    needs: ['ListPolicies'],
    handle: listPolicies,
  },
  {
    method: 'DELETE',
    path: 'remove-canned-policy',
    action: 'admin:DeletePolicy',
    needs: ['DeletePolicy'],
    handle: removePolicy,
  },
];

/**
 * Returns the document for a policy that a call has sent. Parts that s3d can't express are logged.
 * @throws HttpError if it is no policy of MinIO
 */
export function documentFor(call: MinioCall, sent: unknown, use: PolicyUse): string {
  const dialect = call.options.dialect?.();
  const json = dialect?.acceptedPolicies === true ? acceptedByMinio(sent, use) : sent;
  const { document, notes, failure } = keepPolicy(json, { problemOf, dialect });
  if (failure !== undefined) throw malformed(failure);
  const action = unknownAction(json);
  if (action !== undefined) throw malformed(`MinIO has no action '${action.slice(0, 64)}'`);
  if (notes.length > 0) {
    const { requestId } = call.request;
    call.options.logger.warn(
      { requestId, notes: notes.slice(0, 20) },
      "a policy of MinIO can't be translated exactly",
    );
  }
  return document;
}

function acceptedByMinio(sent: unknown, use: PolicyUse): unknown {
  try {
    const json = withUsualNames(sent) as { Version?: string } | null;
    // The policy of a service account may lack the version.
    const mistake = minioMistake({ ...json, Version: json?.Version || '2012-10-17' });
    if (mistake !== undefined) throw malformed(mistake);
    checkStrictly(json, use);
    return withoutPrincipals(json);
  } catch (error) {
    throw error instanceof PolicyError ? malformed(error.message) : error;
  }
}

function malformed(reason: string): Error {
  return badRequest('XMinioMalformedIAMPolicy', `The policy is refused: ${reason}`);
}

async function putPolicy(call: MinioCall): Promise<void> {
  const name = await storedName(call, { kind: 'policy', name: call.parameter('name') });
  const json = call.json(z.looseObject({ Version: z.literal('2012-10-17') }));
  let document: string | undefined;
  await inTransaction(call, async ({ scope, change, iam }) => {
    const entity = await scope.find({ kind: 'policy', name });
    // Otherwise the right to make policies would be enough to choose what `readonly` will mean.
    const isReplaced = entity !== undefined || builtInPolicies.has(name);
    scope.authorize({ kind: 'policy', name, entity }, [
      ...(entity === undefined ? ['CreatePolicy'] : []),
      ...(isReplaced ? ['CreatePolicyVersion'] : []),
    ]);
    document ??= documentFor(call, json, 'named');
    const versions = withVersion(entity, { document, createdMs: change.nowMs });
    if (entity !== undefined) return change.update(nameOf('policy', entity), () => versions);
    refuseAwsName(iam.credential, name);
    return change.create({ kind: 'policy', accountId: iam.accountId, name }, versions);
  });
  call.subject = { policy: name };
}

async function policyInfo(call: MinioCall): Promise<unknown> {
  const name = await storedName(call, { kind: 'policy', name: call.parameter('name') });
  const scope = new Scope(call.iam());
  const entity = await findPolicy(scope, name);
  scope.authorize({ kind: 'policy', name, entity }, ['GetPolicy', 'GetPolicyVersion']);
  const Policy = entity === undefined ? builtInPolicies.get(name) : shown(entity);
  if (Policy === undefined) throw noSuch('policy');
  if (call.query.get('v') !== '2') return Policy;
  const dates = entity && {
    CreateDate: timeOf(entity.createdMs),
    UpdateDate: timeOf(Math.max(...entity.versions.map(({ createdMs }) => createdMs))),
  };
  return { PolicyName: call.parameter('name'), Policy, ...dates };
}

async function listPolicies(call: MinioCall): Promise<object> {
  const policies = new Map<string, unknown>(builtInPolicies);
  for await (const policy of new Scope(call.iam()).list('policy')) {
    policies.set(policy.name, shown(policy));
    // Each is translated again, and an account can have thousands.
    await setImmediate();
  }
  return Object.fromEntries(policies);
}

async function removePolicy(call: MinioCall): Promise<void> {
  const name = await storedName(call, { kind: 'policy', name: call.parameter('name') });
  await inTransaction(call, async ({ scope, change }) => {
    const entity = await scope.find({ kind: 'policy', name });
    scope.authorize({ kind: 'policy', name, entity }, ['DeletePolicy']);
    if (entity === undefined && builtInPolicies.has(name))
      throw badRequest('XMinioAdminInvalidArgument', "A built-in policy can't be removed");
    // As in MinIO, removing a missing policy succeeds.
    if (entity === undefined) return;
    await change.delete(nameOf('policy', entity)).catch((error: unknown) => {
      const isInUse = error instanceof UserRefusedError && error.code === 'DeleteConflict';
      throw isInUse ? badRequest('XMinioIAMPolicyInUse', `The ${error.message}`) : error;
    });
  });
  call.subject = { policy: name };
}

/** Finds a policy of the account, or one of AWS's, by its exact name. */
export async function findPolicy({ view, iam }: Scope, name: string): Promise<ManagedPolicy | undefined> {
  const policy = await view.findPolicy(iam.accountId, name);
  return policy?.name === name ? policy : undefined;
}

/** Returns the ARN that a policy has, or that a built-in one will have. */
export async function policyArnOf(scope: Scope, name: string): Promise<string> {
  return arnOf(
    'policy',
    (await findPolicy(scope, name)) ?? { accountId: scope.iam.accountId, path: '/', name },
  );
}

function shown(policy: ManagedPolicy): unknown {
  return shownPolicy(defaultDocument(policy) ?? '{}');
}
