import { z } from 'zod';
import type { SessionTag } from '../credentials/tokens.ts';
import type { VerifiedToken } from '../providers/issuer.ts';
import type { UnsignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { isSameName, limits, tagRule } from '../store/checks.ts';
import { personSession, refuseLogin, type ProviderServices } from './provider_sessions.ts';
import { refuseParameters, roleArnOf, sessionNameRule } from './requests.ts';
import { assumeRole, parseRoleArn } from './roles.ts';

/** Serves https://docs.aws.amazon.com/STS/latest/APIReference/API_AssumeRoleWithWebIdentity.html, also without a role. */
export async function assumeRoleWithWebIdentity(
  call: UnsignedCall,
  services: ProviderServices,
): Promise<Fields> {
  const { parameters } = call;
  const { providers } = services;
  refuseParameters(call, ['ProviderId']);
  // Clients send the content of a file, with its line end.
  const text = parameters.required('WebIdentityToken').trim();
  const roleArn = roleArnOf(parameters);
  if (roleArn === undefined) {
    const { token, ...person } = await providers.verifyToken(text).catch(refuseLogin);
    return { ...(await personSession(call, { ...services, ...person })), ...tokenAnswer(token) };
  }
  const sessionName = parameters.required('RoleSessionName', sessionNameRule);
  const { accountId } = parseRoleArn(roleArn);
  const { token, providerArn, origin, context } = await providers
    .verifyFederated(text, accountId)
    .catch(refuseLogin);
  const assumed = await assumeRole(call, {
    ...{ ...services, roleArn, sessionName, origin, context },
    caller: { federated: providerArn },
    tags: tagsOf(token),
    actor: { principal: `${providerArn}:${token.subject}`, client: call.client, action: call.action },
  });
  return { ...assumed, ...tokenAnswer(token) };
}

function tokenAnswer({ subject, issuer, audience }: VerifiedToken): Fields {
  return { SubjectFromWebIdentityToken: subject, Provider: issuer, Audience: audience };
}

const tagText = z.string().regex(tagRule.pattern);
const tagValue = tagText.max(tagRule.valueLength);
const tagsObject = z.object({
  principal_tags: z
    .record(tagText.min(1).max(tagRule.keyLength), z.union([tagValue, z.array(tagValue)]))
    .default({}),
  transitive_tag_keys: z.array(z.string()).default([]),
});
/** Keycloak puts the object into a list. */
const tagsClaim = z.array(tagsObject).max(1);

/** https://docs.aws.amazon.com/IAM/latest/UserGuide/id_session-tags.html#id_session-tags_adding-assume-role-idp */
function tagsOf({ claims }: VerifiedToken): SessionTag[] {
  const { data } = tagsClaim.safeParse([claims['https://aws.amazon.com/tags'] ?? []].flat());
  const tags = data?.flatMap(({ principal_tags: all, transitive_tag_keys: transitive }) =>
    Object.entries(all).flatMap(([key, values]) => {
      const isTransitive = transitive.some((one) => isSameName(one, key));
      return [values].flat().map((value) => ({ key, value, isTransitive }));
    }),
  );
  if (tags !== undefined && tags.length <= limits.tags && !tags.some(({ key }) => /^aws:/i.test(key)))
    return tags;
  throw new QueryError(
    'InvalidIdentityToken',
    `The token may have ${limits.tags} tags, with keys of up to 128 and values of up to 256 plain characters, and no key that begins with aws:.`,
  );
}
