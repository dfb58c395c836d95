/** Finds the principals of a statement that no caller can be. One that only doesn't exist yet isn't among them. */
import type { StatementUse } from './idle_conditions.ts';
import type { WrittenPrincipal } from './principal.ts';

const withToken = 'sts:assumerolewithwebidentity';

export function isAwsService({ type, name }: WrittenPrincipal): boolean {
  return type === 'Service' && /\.(?:amazonaws\.com(?:\.cn)?|aws\.internal)$/.test(name);
}

/** Returns why a principal matches no caller, with the fix. */
export function whyNoCaller(
  principal: WrittenPrincipal,
  { kind, actions, signIn }: StatementUse,
): string | undefined {
  const { type, name } = principal;
  if (name.includes('${')) return 'a principal has no variables; write the name itself';
  if (type === 'Service')
    return isAwsService(principal) ? undefined : 'there is no such service; name users and roles under "AWS"';
  if (type === 'Federated') {
    if (name.includes(':saml-provider/')) return 's3d has no SAML providers; use OIDC';
    if (/-provider\/https?:\/\//.test(name))
      return "a provider's name begins with its host; remove the scheme";
    return actions.some((action) => [withToken, 'sts:tagsession', 'sts:setsourceidentity'].includes(action))
      ? undefined
      : 'the bearer of a token needs the action sts:AssumeRoleWithWebIdentity';
  }
  if (kind === 'trust' && name !== '*' && actions.every((action) => action === withToken))
    return 'callers with a key need the action sts:AssumeRole, and a provider belongs under "Federated"';
  const provider = /^arn:aws:sts::[^:]+:federated-user\/([^/]+)/.exec(name)?.[1];
  if (provider !== undefined && signIn?.providers.includes(provider) === false)
    return `the config has no provider '${provider.slice(0, 64)}'; write the name of an [[oidc]] table, or 'ldap'`;
  const last = name.slice(name.lastIndexOf('/') + 1);
  if (/^arn:aws:\w+::[^:]+:(?:assumed-)?role\//.test(name) && !/^[\w+=,.@-]{1,64}$/.test(last))
    return 'the name of a role or session has 1 to 64 letters, digits and _+=,.@-';
  return undefined;
}
