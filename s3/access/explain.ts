import { keyActions, knownActions } from '../../auth/actions.ts';
import { evaluateAccess, type ExplainAccess, type Explanation } from '../../auth/policy/access.ts';
import type { AccessAnswer } from '../../auth/policy/answer.ts';
import { compiledDocument } from '../../auth/policy/compiled.ts';
import type { Policy } from '../../auth/policy/document.ts';
import { principalOf } from '../../auth/policy/identity.ts';
import { splitS3Arn } from '../../auth/policy/own_rights.ts';
import { simulatedValues } from '../../auth/policy/simulated_values.ts';
import { unmetConditions } from '../../auth/policy/unmet_conditions.ts';
import type { Backend, Bucket, ExistingObject } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { accessPolicies } from './condition_keys.ts';
import { answerOf } from './decide.ts';

interface ExplainerOptions {
  readonly backend: Pick<Backend, 'headBucket' | 'headObject'>;
  readonly region: string;
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: (() => Dialect) | undefined;
  /** Returns the current time in milliseconds since 1970. */
  readonly clock: () => number;
}

/** Returns the function that decides imagined requests. A bucket that doesn't exist counts as a new, private one. */
export function accessExplainer(options: ExplainerOptions): ExplainAccess {
  const { backend, region, clock } = options;
  const policies = accessPolicies();
  return async (simulation) => {
    const { credential, resource, bucketPolicy, trustPolicy } = simulation;
    const { bucket: name, key } = splitS3Arn(resource);
    const dialect = options.dialect?.();
    const lower = simulation.action.toLowerCase();
    const action = keyActions.find((known) => known.toLowerCase() === lower) ?? simulation.action;
    const isInBucket = name !== '' && knownActions.has(lower) && action !== 's3:CreateBucket';
    const [versionId] = simulation.values('s3:versionid') ?? [];
    const real = isInBucket ? await find(backend, { bucket: name, key, versionId }) : undefined;
    const isHidden = simulation.isConfined === true && real?.bucket.owner.id !== credential.accountId;
    const found = isHidden && bucketPolicy !== undefined ? undefined : real;
    const bucketAccount = found?.bucket.owner.id;
    const account = bucketAccount ?? simulation.resourceAccount;

    const nowMs = clock();
    const objectTags = isHidden ? undefined : found?.object?.tags;
    const { values, missing } = simulatedValues(simulation, {
      nowMs,
      region,
      resourceAccount: account,
      objectTags,
    });
    const explained = (answer: AccessAnswer, source: string, policy: Policy | undefined): Explanation => {
      const question = {
        credential,
        principal: principalOf(credential),
        action: lower,
        resource,
        values,
        dialect,
      };
      const isWanted = simulation.withUnmetConditions === true && answer.decision === 'implicitDeny';
      return {
        ...{ ...answer, missingKeys: [...missing], bucketAccount },
        unmetConditions: isWanted ? unmetConditions(question, { source, policy }) : [],
      };
    };
    if (!isInBucket) {
      const trust = trustPolicy === undefined ? undefined : compiledDocument(trustPolicy, 'trust');
      return explained(evaluateAccess({ ...simulation, values, dialect }), 'the trust policy', trust);
    }

    const owner = { id: account, displayName: '' };
    const stored = found?.bucket ?? {
      name,
      owner,
      region,
      createdMs: nowMs,
      public: false,
      settings: new Map(),
    };
    if (bucketPolicy !== undefined) policies.read(bucketPolicy, name, dialect);
    const bucket: Bucket =
      bucketPolicy === undefined
        ? stored
        : { ...stored, settings: new Map(stored.settings).set('policy', bucketPolicy) };
    const answer = answerOf(
      { credential, action, bucket, key, object: found?.object, values, dialect },
      policies,
    );
    const isIgnored = dialect?.bucketPolicies === true && account === credential.accountId;
    const text = isIgnored ? undefined : bucket.settings.get('policy');
    return explained(
      answer,
      'the bucket policy',
      text === undefined ? undefined : policies.of(text, name, dialect),
    );
  };
}

interface Found {
  readonly bucket: Bucket;
  readonly object: ExistingObject | undefined;
}

/** Returns the bucket and the object as the backend shows them to the permission check of a request. */
async function find(
  backend: ExplainerOptions['backend'],
  where: { readonly bucket: string; readonly key: string; readonly versionId: string | undefined },
): Promise<Found | undefined> {
  const { bucket, key, versionId } = where;
  let found: Found | undefined;
  const authorize = (seen: Bucket, object?: ExistingObject): void => {
    found = { bucket: seen, object };
    throw new BackendError('AccessDenied', 'nothing more is needed');
  };
  try {
    if (key === '') await backend.headBucket({ bucket, authorize });
    else
      await backend.headObject({ bucket, key, authorize, ...(versionId === undefined ? {} : { versionId }) });
  } catch (error) {
    const expected = ['AccessDenied', 'NoSuchBucket', 'InvalidBucketName'];
    if (!(error instanceof BackendError && expected.includes(error.code))) throw error;
  }
  return found;
}
