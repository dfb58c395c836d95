import type { Kind } from './entities.ts';

/** Returns the ARN of an entity. AWS's managed policies have the account `aws`. */
export function arnOf(
  kind: Kind,
  entity: { readonly accountId: string; readonly path: string; readonly name: string },
): string {
  return `arn:aws:iam::${entity.accountId}:${kind === 'provider' ? 'oidc-provider' : kind}${entity.path}${entity.name}`;
}
