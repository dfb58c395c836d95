import type { VerifiedToken } from '../providers/issuer.ts';
import type { UnsignedCall } from '../query/actions.ts';
import type { Fields } from '../query/xml.ts';
import { personSession, refuseLogin, type ProviderServices } from './provider_sessions.ts';
import { refuseParameters, roleArnOf, sessionNameRule } from './requests.ts';
import { assumeRole, parseRoleArn } from './roles.ts';
import { claimReadings, claimTexts, sourceIdentityOf, tagsOf } from './token_claims.ts';
import { QueryError } from '../query/errors.ts';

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
  const ofMinio = await minioSession(call, { ...services, text });
  if (ofMinio !== undefined) return { ...ofMinio.session, ...tokenAnswer(ofMinio.token) };
  if (roleArn === undefined) {
    const { token, ...person } = await providers.verifyToken(text).catch(refuseLogin);
    return { ...(await personSession(call, { ...services, ...person })), ...tokenAnswer(token) };
  }
  const sessionName = parameters.required('RoleSessionName', sessionNameRule);
  const { accountId } = parseRoleArn(roleArn);
  const { token, providerArn, origin, context } = await providers
    .verifyFederated(text, accountId)
    .catch(refuseLogin);
  const prefix = `${providerArn.slice(providerArn.indexOf('/') + 1).toLowerCase()}:`;
  const methods = claimTexts(token.claims, 'amr');
  const assumed = await assumeRole(call, {
    ...{ ...services, roleArn, sessionName, origin },
    context: {
      ...context,
      'aws:federatedprovider': [providerArn],
      ...(methods.length > 0 && { [`${prefix}amr`]: methods }),
    },
    claimReadings: claimReadings(token.claims, prefix),
    caller: { federated: providerArn },
    tags: tagsOf(token.claims),
    sourceIdentity: sourceIdentityOf(token.claims),
    actor: { principal: `${providerArn}:${token.subject}`, client: call.client, action: call.action },
  });
  return { ...assumed, ...tokenAnswer(token) };
}

/** Serves MinIO's action for the access token of a program. */
export async function assumeRoleWithClientGrants(
  call: UnsignedCall,
  services: ProviderServices,
): Promise<Fields> {
  const found = await minioSession(call, { ...services, text: call.parameters.required('Token').trim() });
  if (found !== undefined) return { ...found.session, SubjectFromToken: found.token.subject };
  throw new QueryError(
    'InvalidParameterValue',
    'No [[oidc]] table with minio = true is for this token and role.',
  );
}

/** Returns undefined unless the call is for a provider that acts as MinIO. */
async function minioSession(
  call: UnsignedCall,
  { text, ...services }: ProviderServices & { readonly text: string },
): Promise<{ readonly session: Fields; readonly token: VerifiedToken } | undefined> {
  const { parameters } = call;
  const accessToken = parameters.optional('WebIdentityAccessToken', { min: 0 });
  const person = await services.providers
    .verifyMinioToken(text, { roleArn: roleArnOf(parameters), accessToken })
    .catch(refuseLogin);
  if (person === undefined) return undefined;
  const { token } = person;
  const notAfterMs = parameters.has('DurationSeconds') ? undefined : Number(token.claims['exp']) * 1000;
  return { token, session: await personSession(call, { ...services, ...person, isMinio: true, notAfterMs }) };
}

function tokenAnswer({ subject, issuer, audience }: VerifiedToken): Fields {
  return { SubjectFromWebIdentityToken: subject, Provider: issuer, Audience: audience };
}
