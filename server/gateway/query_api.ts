import type { QueryApi } from '../../auth/query_api.ts';
import type { Backend } from '../../backend/backend.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { iamActions } from '../../iam/api/actions.ts';
import type { Providers } from '../../iam/providers/providers.ts';
import { queryProtocol } from '../../iam/query/protocol.ts';
import { stsActions } from '../../iam/sts/actions.ts';
import { assumeRoleWithLdapIdentity } from '../../iam/sts/ldap_identity.ts';
import { assumeRoleWithClientGrants, assumeRoleWithWebIdentity } from '../../iam/sts/web_identity.ts';
import { accessExplainer } from '../../s3/access/explain.ts';
import type { ProcessContext } from '../process/context.ts';
import type { StateGate } from '../process/state_gate.ts';
import type { Identities } from '../features/identities.ts';

/** Creates the IAM and STS APIs of a thread. */
export function openQueryApi(
  context: ProcessContext,
  gateway: {
    readonly identities: Identities;
    readonly backend: Backend;
    readonly gate?: StateGate | undefined;
    /** Default: the providers of `identities`. */
    readonly ldap?: Pick<Providers, 'verifyPassword'>;
  },
): QueryApi {
  const { config, clock, logger } = context;
  const { identities, ldap = identities.providers } = gateway;
  const { credentials, directory, passwords, checkGuess } = identities;
  const dialect = (): Dialect => context.settings.dialect;
  const explain = accessExplainer({ backend: gateway.backend, region: config.region, clock, dialect });
  return queryProtocol({
    sts: {
      ...stsActions(identities),
      AssumeRoleWithWebIdentity: { unsigned: (call) => assumeRoleWithWebIdentity(call, identities) },
      AssumeRoleWithClientGrants: { unsigned: (call) => assumeRoleWithClientGrants(call, identities) },
      AssumeRoleWithLDAPIdentity: { unsigned: (call) => assumeRoleWithLdapIdentity(call, identities, ldap) },
    },
    iam: iamActions({ directory, passwords, checkGuess, explain }),
    credentials,
    untilServing: () => gateway.gate?.admit('read'),
    region: config.region,
    clock,
    dialect,
    logger,
  });
}
