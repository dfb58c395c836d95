/** Tries the settings of a provider before they are stored. The results have what servers answered, so only administrators get them. */
import { causesOf, joinMessages } from '../../base/text/error_causes.ts';
import { discoverySuffix, Issuer, type Ports } from './issuer.ts';
import { bindForLookup, failed, ldapReason, withLdapClient } from './ldap_connection.ts';
import type { IssuerOptions, LdapOptions } from './options.ts';

/** Returns the issuer, also for the address of its discovery document, and the reason if it can't be used. */
export async function probeIssuer(
  options: IssuerOptions,
  ports: Ports,
): Promise<{ readonly issuer: string; readonly failure: string | undefined }> {
  const failureOf = (issuer: string): Promise<string | undefined> =>
    new Issuer({ ...options, issuer }, ports).probe().then(
      () => undefined,
      (error: unknown) => joinMessages(causesOf(error)),
    );
  const issuer = options.issuer.replace(discoverySuffix, '');
  const failure = await failureOf(issuer);
  // The address of the document doesn't tell whether the issuer ends with a slash.
  if (failure !== undefined && issuer !== options.issuer && (await failureOf(`${issuer}/`)) === undefined)
    return { issuer: `${issuer}/`, failure: undefined };
  return { issuer, failure };
}

/** Returns the reason why an LDAP server can't be used, if there is one. */
export function probeLdap(options: LdapOptions, { clock }: Ports): Promise<string | undefined> {
  return withLdapClient({ ...options, clock }, async (client) => {
    await bindForLookup(client, options);
    for (const [key, base] of Object.entries({
      user_base: options.userBase,
      group_base: options.groupBase,
    })) {
      if (base !== undefined)
        await client
          .search(base, { scope: 'base', attributes: ['1.1'] })
          .catch(failed(`the search in ${key}`));
    }
    return undefined;
  }).catch(ldapReason);
}
