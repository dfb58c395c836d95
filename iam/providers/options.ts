/** Settings of the providers. docs/reference/configuration.md describes them. Paths are absolute. */

/** Rights that a rule of the config gives. */
export interface MappedRights {
  readonly policies: readonly string[];
  readonly groups: readonly string[];
  readonly admin: boolean;
}

/** Reads a secret each time that it is needed, so that its file can be replaced. */
export type Secret = () => Promise<string>;

/** The settings of a provider whose tokens are read as MinIO reads them. */
interface MinioOpenId {
  /** Policies of all its people. Without them, a claim names the policies. */
  readonly rolePolicies: readonly string[] | undefined;
  readonly usesUserinfo: boolean;
  readonly redirectUri: string | undefined;
}

/** How to reach an issuer and its keys. */
export interface IssuerOptions {
  readonly issuer: string;
  /** With this, `issuer` is the address of the discovery document. */
  readonly minio?: MinioOpenId | undefined;
  /**
   * `public`: only HTTPS to public addresses, for issuers that the operator hasn't named. `secure`: HTTPS, or HTTP on
   * loopback. `any`: HTTP too.
   */
  readonly reach: 'public' | 'secure' | 'any';
  readonly caFile?: string | undefined;
  readonly bearerToken?: Secret | undefined;
  readonly jwksUrl?: string | undefined;
  readonly jwksFile?: string | undefined;
}

export interface OidcOptions extends IssuerOptions {
  readonly name: string;
  readonly label: string;
  readonly accountId: string;
  /** Present if people can sign in to the console. */
  readonly client?:
    | { readonly id: string; readonly secret?: Secret | undefined; readonly scopes: readonly string[] }
    | undefined;
  /** Accepted values of `aud`, including the client's ID. */
  readonly audiences: readonly string[];
  readonly nameClaim?: string | undefined;
  readonly policyClaim?: string | undefined;
  readonly groupsClaim?: string | undefined;
  readonly contextClaims: readonly string[];
  readonly rules: readonly (MappedRights & { readonly claim: string; readonly value: string })[];
}

export interface LdapOptions {
  readonly url: string;
  readonly label: string;
  readonly accountId: string;
  readonly caFile?: string | undefined;
  readonly startTls: boolean;
  readonly skipsVerification?: boolean | undefined;
  /** Whether names, bases and rights are those of MinIO. */
  readonly isMinio?: boolean | undefined;
  readonly lookup?: { readonly dn: string; readonly password: Secret } | undefined;
  readonly userBase: string;
  readonly userFilter: string;
  readonly nameAttribute: string;
  readonly groupBase?: string | undefined;
  readonly groupFilter: string;
  readonly rules: readonly (MappedRights & { readonly dn: string })[];
}
