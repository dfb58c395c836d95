import { makeRoom } from '../../base/make_room.ts';
import type { RoleOrigin } from '../credentials/tokens.ts';
import { arnOf } from '../store/arns.ts';
import type { ExternalIdentity } from '../store/entities.ts';
import { holderName, type ExternalPerson } from '../store/people.ts';
import type { RuleName } from '../store/rule_names.ts';
import { CodeFlow, type PendingLogin } from './code_flow.ts';
import { ProviderError } from './errors.ts';
import { invalid, Issuer, peekToken, type Ports, type VerifiedToken } from './issuer.ts';
import { LdapLogins, ldapName, withAttached, type PasswordLogin } from './ldap.ts';
import {
  identityOf,
  mapToken,
  requireRights,
  skippedPolicies,
  tokenContext,
  type Mapped,
} from './mapping.ts';
import type { LdapOptions, MappedRights, OidcOptions } from './options.ts';
import { missingNames, namesInRules } from './rules.ts';
import {
  absentClaims,
  accessTokenKey,
  afterRefusal,
  forLastingKeys,
  mayHaveMore,
  refusalOfLostDeny,
  unknownRoles,
  userinfoKey,
  type ClaimsView,
  type Gaps,
} from './unknown_claims.ts';
import { hasRole, mapMinioToken, type PolicyPorts } from './minio_tokens.ts';

/** Issuers of the IAM API whose keys are kept. */
const maxRegistered = 100;

export interface ProvidersOptions extends Ports, PolicyPorts {
  readonly oidc: readonly OidcOptions[];
  readonly ldap?: LdapOptions | undefined;
  readonly directory: ClaimsView;
  /** Called for each person whom a provider of the config has verified, also before a refusal for lack of rights. */
  readonly onSignIn?:
    | ((
        identity: ExternalIdentity,
        accountId: string,
        login: { readonly isPartial: boolean },
      ) => Promise<void>)
    | undefined;
  /** Returns an admitted identity in the form that goes into its token. Default: as it is. */
  readonly forToken?: ((identity: ExternalIdentity) => Promise<ExternalIdentity>) | undefined;
}

/** A way to sign in. `oidc` goes through `beginLogin`, and `ldap` through `verifyPassword`. */
interface LoginChoice {
  readonly kind: 'oidc' | 'ldap';
  readonly name: string;
  readonly label: string;
}

/** A verified token, as the trust policy of a role sees it. */
interface Federated {
  readonly token: VerifiedToken;
  /** The principal `Federated`. */
  readonly providerArn: string;
  /** The provider that has accepted the token. The session ends with it. */
  readonly origin: RoleOrigin;
  /** Values of the condition keys `ISSUER:sub`, `ISSUER:aud` and `jwt:*`. */
  readonly context: Readonly<Record<string, readonly string[]>>;
}

interface Configured {
  readonly options: OidcOptions;
  readonly issuer: Issuer;
  readonly flow: CodeFlow | undefined;
}

/** The identity providers of a gateway. None is contacted before a login needs it. All refusals are `ProviderError`. */
export class Providers {
  #options: ProvidersOptions;
  #configured: readonly Configured[] = [];
  readonly #registered = new Map<string, Issuer>();
  #ldap: LdapLogins | undefined;
  #ruleNames: readonly RuleName[] = [];

  constructor(options: ProvidersOptions) {
    this.#options = options;
    this.configure(options);
  }

  /** Replaces the providers of the config. */
  configure({ oidc, ldap }: Pick<ProvidersOptions, 'oidc' | 'ldap'>): void {
    const options = { ...this.#options, oidc, ldap };
    this.#options = options;
    this.#configured = oidc.map((one) => {
      const issuer = new Issuer(one, options);
      const { client } = one;
      const flow = client && new CodeFlow({ ...one, client }, { issuer, clock: options.clock });
      return { options: one, issuer, flow };
    });
    this.#ldap = ldap && new LdapLogins(ldap, options);
    this.#ruleNames = [...oidc, ...(ldap ? [{ ...ldap, name: ldapName }] : [])].flatMap((one) =>
      namesInRules<MappedRights>(one),
    );
  }

  /** Returns the policies and groups that the rules of all providers name. */
  ruleNames(): readonly RuleName[] {
    return this.#ruleNames;
  }

  /** Lists the providers for a login page. */
  choices(): LoginChoice[] {
    const { oidc, ldap } = this.#options;
    return [
      ...oidc.flatMap(({ name, label, client }) => (client ? [{ kind: 'oidc', name, label } as const] : [])),
      ...(ldap ? [{ kind: 'ldap', name: ldapName, label: ldap.label } as const] : []),
    ];
  }

  /** Returns whether the config still has the provider of an identity. If not, its tokens and keys must be refused. */
  has(provider: string, accountId: string): boolean {
    const { oidc, ldap } = this.#options;
    return (
      (provider === ldapName ? ldap : oidc.find(({ name }) => name === provider))?.accountId === accountId
    );
  }

  /** Returns where to send the browser. The provider sends it back to `redirectUri`, which has no query. */
  async beginLogin(provider: string, redirectUri: string): Promise<{ url: string; pending: PendingLogin }> {
    return this.#withFlow(provider).flow.begin(redirectUri);
  }

  /** @param query of the request with which the browser came back */
  async finishLogin(pending: PendingLogin, query: URLSearchParams): Promise<ExternalPerson> {
    const { flow, options } = this.#withFlow(pending.provider);
    const { token, ofUserinfo, ofAccessToken, unknown } = await flow.finish(pending, query);
    if (options.minio !== undefined) return this.#admit(await mapMinioToken(token, options, this.#options));
    const mapped = mapToken(token, options);
    const context = {
      ...mapped.context,
      ...(ofUserinfo.length > 0 && { [userinfoKey]: ofUserinfo }),
      ...(ofAccessToken.length > 0 && { [accessTokenKey]: ofAccessToken }),
    };
    const gaps = unknown.length === 0 ? undefined : { options, unknown, held: await this.#held(mapped) };
    return this.#admit({ ...mapped, context }, gaps);
  }

  /** Verifies a token of a provider in the config, and maps it to rights. */
  async verifyToken(text: string): Promise<ExternalPerson & { readonly token: VerifiedToken }> {
    const claimed = await peekToken(text);
    const found = chooseByAudience(this.#ofIssuer(claimed.issuer), claimed.audiences);
    if (found === undefined)
      throw invalid('no [[oidc]] table of the config has its issuer; name a role to use others');
    const { issuer, options, flow } = found;
    const token = await issuer.verify(text, options.audiences);
    const mapped = mapToken(token, options);
    if (flow === undefined) return { ...(await this.#admit(mapped)), token };
    const held = await this.#held(mapped);
    const elsewhere = [...unknownRoles(token.claims, options), ...(held?.context[userinfoKey] ?? [])];
    const unknown = absentClaims(token.claims, options).filter((claim) => elsewhere.includes(claim));
    return { ...(await this.#admit(mapped, { options, unknown, held })), token };
  }

  /** Does the same for the providers that act as MinIO. Returns undefined if the call is for none of them. */
  async verifyMinioToken(
    text: string,
    { roleArn, accessToken }: Readonly<Record<'roleArn' | 'accessToken', string | undefined>>,
  ): Promise<(ExternalPerson & { readonly token: VerifiedToken }) | undefined> {
    const candidates = this.#configured.filter(({ options }) =>
      roleArn === undefined
        ? options.minio !== undefined && options.minio.rolePolicies === undefined
        : hasRole(options, roleArn),
    );
    if (candidates.length === 0) return undefined;
    const claimed = await peekToken(text);
    const isMeant = ({ options }: Configured): boolean =>
      options.audiences.some((one) => one === claimed.party || claimed.audiences.includes(one));
    const isForOthers = roleArn === undefined && this.#ofIssuer(claimed.issuer).some(isMeant);
    const found = candidates.find(isMeant) ?? candidates[0];
    if (found?.flow === undefined || isForOthers) return undefined;
    const { issuer, options, flow } = found;
    const signed = await issuer.verify(text, options.audiences);
    const token =
      options.minio?.usesUserinfo === true ? await flow.withUserinfo(signed, accessToken) : signed;
    return { ...(await this.#admit(await mapMinioToken(token, options, this.#options))), token };
  }

  /** Whether the LDAP server of the config acts as MinIO's. */
  get hasMinioDirectory(): boolean {
    return this.#options.ldap?.isMinio === true;
  }

  /** Verifies a token for a role. Its provider must be in the role's account, by the config or by the IAM API. */
  async verifyFederated(text: string, accountId: string): Promise<Federated> {
    const claimed = await peekToken(text);
    const name = providerName(claimed.issuer);
    const configured = this.#ofIssuer(claimed.issuer);
    const own = configured.filter(({ options }) => options.accountId === accountId);
    const stored = await this.#options.directory.find({ kind: 'provider', accountId, name });
    // The directory ignores case and the scheme, but issuers are compared exactly.
    const registered = stored?.url === claimed.issuer ? stored : undefined;
    if (own.length === 0 && registered === undefined)
      throw invalid("its issuer is no provider of the role's account");
    const chosen = chooseByAudience(own, claimed.audiences);
    const issuer = (chosen ?? configured[0])?.issuer ?? this.#registeredIssuer(claimed.issuer);
    const token = await issuer.verify(text, [
      ...(chosen?.options.audiences ?? []),
      ...(registered?.clientIds ?? []),
    ]);
    const options = chosen?.options.audiences.includes(token.audience) === true ? chosen.options : undefined;
    const prefix = name.toLowerCase();
    return {
      token,
      providerArn: arnOf('provider', registered ?? { accountId, path: '/', name }),
      origin:
        options === undefined && registered !== undefined
          ? { kind: 'provider', provider: { accountId, name: registered.name, id: registered.id } }
          : { kind: 'configured', provider: options?.name ?? '', accountId },
      context: {
        // Anybody with an account can register an issuer, so only those of the config may set keys that don't name it.
        ...(options && tokenContext(token, options.contextClaims)),
        [`${prefix}:sub`]: [token.subject],
        [`${prefix}:aud`]: [token.audience],
      },
    };
  }

  /** Verifies a password with the LDAP server, and maps its owner to rights. Wrong passwords are throttled. */
  async verifyPassword(login: PasswordLogin): Promise<ExternalPerson> {
    if (this.#ldap === undefined) throw new ProviderError('NoSuchProvider', 'the config has no [ldap] table');
    const mapped = await this.#ldap.verify(login);
    return this.#admit(this.hasMinioDirectory ? await withAttached(mapped, this.#options.directory) : mapped);
  }

  async #held(identity: Mapped): Promise<ExternalIdentity | undefined> {
    const name = holderName({ accountId: identity.accountId, identity });
    return (await this.#options.directory.find(name))?.external;
  }

  async #admit(mapped: Mapped, gaps?: Gaps): Promise<ExternalPerson> {
    const { directory, logger, onSignIn, forToken } = this.#options;
    const { accountId, provider } = mapped;
    const identity = await identityOf(mapped, directory);
    const person = identity.displayName;
    const refusal = gaps && (await refusalOfLostDeny(identity, gaps, directory));
    if (gaps !== undefined && refusal !== undefined) {
      const suspended = afterRefusal(identity, gaps);
      if (suspended !== undefined) await onSignIn?.(suspended, accountId, { isPartial: true });
      throw refusal;
    }
    const lasting = gaps === undefined ? identity : forLastingKeys(identity, gaps);
    const isPartial = gaps !== undefined && mayHaveMore(gaps);
    const [reason] = await missingNames(mapped.required, directory);
    // The identity keeps a missing name, so the person's lasting keys are denied everything, but aren't deleted.
    await onSignIn?.(reason === undefined ? lasting : { ...lasting, admin: false }, accountId, { isPartial });
    if (reason !== undefined) {
      // The missing policy or group may have a Deny that limits the other rules, so the whole login is refused.
      logger.warn({ provider, person, reason }, 'a login is refused because of a wrong sign-in rule');
      throw new ProviderError('NoRights', `'${person}' is signed in, but has no rights here: ${reason}`);
    }
    requireRights(identity, mapped);
    const skipped = skippedPolicies(identity, mapped).slice(0, 20);
    if (skipped.length > 0)
      logger.warn(
        { provider, person, skipped },
        "policy_claim names policies that don't exist; they are skipped",
      );
    return { accountId, identity: (await forToken?.(identity)) ?? identity };
  }

  #withFlow(provider: string): { readonly flow: CodeFlow; readonly options: OidcOptions } {
    const found = this.#configured.find(({ options }) => options.name === provider);
    if (found?.flow === undefined)
      throw new ProviderError(
        'NoSuchProvider',
        'the config has no [[oidc]] table with this name and a client_id',
      );
    return { flow: found.flow, options: found.options };
  }

  #ofIssuer(issuer: string): Configured[] {
    return this.#configured.filter(({ options }) => options.issuer === issuer && options.minio === undefined);
  }

  #registeredIssuer(url: string): Issuer {
    const known = this.#registered.get(url);
    this.#registered.delete(url);
    makeRoom(this.#registered, maxRegistered);
    const issuer = known ?? new Issuer({ issuer: url, reach: 'public' }, this.#options);
    this.#registered.set(url, issuer);
    return issuer;
  }
}

/** Returns the first provider for one of the audiences, or else any, which then gives the reason for the refusal. */
function chooseByAudience(
  providers: readonly Configured[],
  audiences: readonly unknown[],
): Configured | undefined {
  return (
    providers.find(({ options }) => options.audiences.some((one) => audiences.includes(one))) ?? providers[0]
  );
}

function providerName(issuer: string): string {
  return issuer.replace(/^https?:\/\//, '');
}
