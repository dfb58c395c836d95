import type { DirectoryChange } from '../store/directory.ts';
import { withVersion } from '../store/policy_versions.ts';
import { builtInPolicies, keepPolicy } from '../../auth/policy/minio/documents.ts';
import { problemOf } from './plan.ts';

/** Stores one of MinIO's built-in policies, unless the account has a policy of that name. */
export async function storeBuiltIn(
  change: DirectoryChange,
  policy: { readonly accountId: string; readonly name: string },
): Promise<void> {
  const place = { kind: 'policy', ...policy } as const;
  if ((await change.find(place)) !== undefined) return;
  const { document } = keepPolicy(builtInPolicies.get(policy.name), { problemOf });
  await change.create(place, withVersion(undefined, { document, createdMs: change.nowMs }));
}
