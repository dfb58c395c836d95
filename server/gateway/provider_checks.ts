/** Tells administrators what keeps people from signing in. */
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import { visibleLine } from '../../base/text/visible_text.ts';
import { systemClock } from '../../base/time/clock.ts';
import { ldapName } from '../../iam/providers/ldap.ts';
import type { MappedRights } from '../../iam/providers/options.ts';
import { probeIssuer, probeLdap } from '../../iam/providers/probe.ts';
import type { Providers } from '../../iam/providers/providers.ts';
import { missingNames, namesInRules } from '../../iam/providers/rules.ts';
import type { DirectoryView } from '../../iam/store/directory.ts';
import type { Config } from '../config/config.ts';
import { healthReading } from '../features/feature.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { ProcessContext } from '../process/context.ts';
import { ldapOptions, oidcOptions } from './providers.ts';

const maxLines = 20;
/** It is public, so it names neither the rule nor the policy. */
const warning =
  "a sign-in rule names a policy or group that doesn't exist, so its people can't sign in; the gateway's log and the console (People, Sign-in) name it";

/** Each method takes a config with a single connection. */
export interface ProviderChecks {
  /** Returns a line for each missing policy or group in its rules. */
  rules(config: Config): Promise<string[]>;
  /** Contacts its provider. `issuer` replaces the one that was given. */
  probe(config: Config): Promise<{ readonly issuer?: string; readonly warnings: string[] }>;
}

export function providerChecks(
  { logger }: Pick<ProcessContext, 'logger'>,
  directory: DirectoryView,
): ProviderChecks {
  const ports = { logger, clock: systemClock };
  const lines = (failure: string | undefined): string[] =>
    failure === undefined
      ? []
      : [`the provider can't be used: ${visibleLine(failure).slice(0, 500).toWellFormed()}`];
  return {
    async rules({ oidc, ldap }) {
      const table = oidc[0] ?? (ldap && { ...ldap, name: ldapName });
      if (table === undefined) return [];
      const names = namesInRules<MappedRights>({ ...table, accountId: table.account_id });
      return (await missingNames(names, directory)).slice(0, maxLines);
    },
    async probe(config) {
      const [oidc] = config.oidc;
      if (oidc === undefined)
        return { warnings: lines(config.ldap && (await probeLdap(ldapOptions(config, config.ldap), ports))) };
      const { issuer, failure } = await probeIssuer(oidcOptions(config, oidc), ports);
      return { issuer, warnings: lines(failure) };
    },
  };
}

/** Returns the function that warns of rules with missing names. It logs each of them when it first finds it. */
export function ruleWarnings(
  { settings, logger }: Pick<ProcessContext, 'settings' | 'logger'>,
  { providers, directory }: { readonly providers: Providers; readonly directory: DirectoryView },
): () => Promise<Problem[]> {
  let logged: readonly string[] = [];
  const check = async (): Promise<Problem[]> => {
    const missing = (await missingNames(providers.ruleNames(), directory)).slice(0, maxLines);
    for (const line of missing) if (!logged.includes(line)) logger.warn({}, line);
    logged = missing;
    return missing.length === 0 ? [] : [warning];
  };
  let read = sharedReading(check, healthReading);
  settings.onChange(() => {
    read = sharedReading(check, healthReading);
  });
  return async () => (await read()) ?? [unread('the policies and groups of the sign-in rules')];
}
