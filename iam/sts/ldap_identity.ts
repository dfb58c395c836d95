import type { UnsignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import type { Fields } from '../query/xml.ts';
import { personSession, refuseLogin, type ProviderServices } from './provider_sessions.ts';
import { roleArnOf } from './requests.ts';

/** Serves MinIO's AssumeRoleWithLDAPIdentity: https://github.com/minio/minio/blob/master/docs/sts/ldap.md */
export async function assumeRoleWithLdapIdentity(
  call: UnsignedCall,
  services: ProviderServices,
  ldap: Pick<ProviderServices['providers'], 'verifyPassword'> = services.providers,
): Promise<Fields> {
  const { parameters } = call;
  if (roleArnOf(parameters) !== undefined)
    throw new QueryError('ValidationError', `${call.action} doesn't support the parameter RoleArn.`);
  const login = {
    username: parameters.required('LDAPUsername'),
    password: parameters.required('LDAPPassword'),
    address: call.client ?? '',
  };
  const person = await ldap.verifyPassword(login).catch(refuseLogin);
  return personSession(call, { ...services, ...person, isMinio: services.providers.hasMinioDirectory });
}
