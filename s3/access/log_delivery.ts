import { keyValues } from '../../auth/policy/condition_keys.ts';
import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import type { Bucket, Owner } from '../../backend/backend.ts';
import { bucketAcl, hasAcls } from './bucket_access.ts';
import type { Policies } from '../../auth/policy/policies.ts';

const service = 'logging.s3.amazonaws.com';

/**
 * Returns whether the target bucket accepts the logs of another bucket. Both must belong to the same account. In
 * addition, the target's policy must let the log delivery service put objects under the prefix, or its ACL must let the
 * log delivery group write.
 * @param delivery.key key of the log object; absent if there is no log object yet.
 */
export function mayDeliver(
  target: Bucket,
  delivery: {
    readonly source: { readonly bucket: string; readonly owner: Owner };
    readonly prefix: string;
    readonly key?: string;
    readonly policies: Policies;
  },
): boolean {
  if (target.owner.id !== delivery.source.owner.id) return false;
  // Checks the bare prefix and the full key, because a `Deny` may name one exact key. An `Allow` usually has a pattern
  // that matches both.
  const answers = [delivery.prefix, ...(delivery.key === undefined ? [] : [delivery.key])].map((key) =>
    policyAnswer(target, { ...delivery, key }),
  );
  if (answers.some(({ denied }) => denied)) return false;
  return answers.some(({ allowed }) => allowed) || groupMayWrite(target);
}

function policyAnswer(
  target: Bucket,
  delivery: {
    readonly source: { readonly bucket: string; readonly owner: Owner };
    readonly key: string;
    readonly policies: Policies;
  },
): { readonly denied: boolean; readonly allowed: boolean } {
  const text = target.settings.get('policy');
  if (text === undefined) return { denied: false, allowed: false };
  const { source, key, policies } = delivery;
  const { denied, allowed } = evaluatePolicy(policies.of(text, target.name), {
    principal: { kind: 'service', name: service },
    action: 's3:putobject',
    resource: `arn:aws:s3:::${target.name}/${key}`,
    values: keyValues({
      action: 's3:PutObject',
      delivery: { service, sourceArn: `arn:aws:s3:::${source.bucket}`, sourceAccount: source.owner.id },
      resourceAccount: target.owner.id,
      region: target.region,
      nowMs: Date.now(),
      isSecure: true,
    }),
  });
  // The policy must name the service: a statement that allows everybody isn't meant for it.
  return { denied, allowed: allowed === 'named' };
}

function groupMayWrite(target: Bucket): boolean {
  if (!hasAcls(target)) return false;
  return bucketAcl(target).some(
    ({ grantee, permission }) =>
      'group' in grantee &&
      grantee.group === 'LogDelivery' &&
      (permission === 'WRITE' || permission === 'FULL_CONTROL'),
  );
}
