/** Gives a token the rights that MinIO gives it. */
import { hash } from 'node:crypto';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { builtInPolicies } from '../../auth/policy/minio/documents.ts';
import { substituteName } from '../minio/plan.ts';
import { isValidName } from '../store/checks.ts';
import type { DirectoryView } from '../store/directory.ts';
import type { VerifiedToken } from './issuer.ts';
import { listed, mapToken, type Mapped } from './mapping.ts';
import type { OidcOptions } from './options.ts';
import { lookupsAtOnce } from './rules.ts';

export interface PolicyPorts {
  readonly directory: Pick<DirectoryView, 'find'>;
  /** Stores one of MinIO's built-in policies, unless the account has one of that name. */
  readonly storeBuiltIn?: ((policy: { accountId: string; name: string }) => Promise<void>) | undefined;
}

/** Returns whether this is the ARN that MinIO makes for a provider with a role policy, in any region. */
export function hasRole({ minio, client }: OidcOptions, arn: string): boolean {
  const id = /^arn:minio:iam:[^:]*::role\/(.+)$/.exec(arn)?.[1];
  return (
    minio?.rolePolicies !== undefined && client !== undefined && id === hash('sha1', client.id, 'base64url')
  );
}

export async function mapMinioToken(
  token: VerifiedToken,
  options: OidcOptions,
  ports: PolicyPorts,
): Promise<Mapped> {
  const { accountId, minio, policyClaim } = options;
  const claimed = [policyClaim && token.claims[policyClaim]]
    .flat()
    .filter((value) => typeof value === 'string');
  const names = minio?.rolePolicies ?? claimed.flatMap((list) => list.split(',')).map((name) => name.trim());
  const policies = await mapConcurrently([...new Set(names)], lookupsAtOnce, (name) =>
    ownPolicy({ accountId, name }, ports),
  );
  return {
    // MinIO's policies see every email address, and a Deny may test it.
    ...mapToken({ ...token, claims: { ...token.claims, email_verified: true } }, options),
    rights: [{ policies: policies.flat(), groups: [], admin: false }],
    evidence: `policies that don't exist: ${listed(names)}`,
  };
}

/** The name must be exact. A group at the provider must not reach a policy in another case, or one of AWS. */
async function ownPolicy(
  { accountId, name }: { readonly accountId: string; readonly name: string },
  { directory, storeBuiltIn }: PolicyPorts,
): Promise<string[]> {
  const exists = async (one: string): Promise<boolean> =>
    isValidName('policy', one) &&
    (await directory.find({ kind: 'policy', accountId, name: one }))?.name === one;
  for (const one of [name, substituteName(name)]) if (await exists(one)) return [one];
  if (!builtInPolicies.has(name)) return [];
  await storeBuiltIn?.({ accountId, name });
  return (await exists(name)) ? [name] : [];
}
