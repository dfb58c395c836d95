/** The contract between the Query protocol and the actions of IAM and STS. */
import type { Credential } from '../../auth/credentials.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { Dialect } from '../../base/dialect/dialect.ts';
import type { Parameters } from './parameters.ts';
import type { Fields } from './xml.ts';

export interface UnsignedCall {
  /** Name of the action, such as `CreateUser`. */
  readonly action: string;
  readonly parameters: Parameters;
  readonly nowMs: number;
  /** Address of the client, if it is known. */
  readonly client: string | undefined;
  /** Values of the condition keys that depend on the request alone, such as `aws:sourceip`. */
  readonly values: ConditionValues;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
}

export interface SignedCall extends UnsignedCall {
  /** The caller's rights as they are now, not from a cache. */
  readonly credential: Credential;
  /**
   * Reads the caller's rights again, for a call that has waited.
   * @throws QueryError InvalidClientTokenId, AuthError ExpiredToken
   */
  readonly currentCredential: () => Promise<Credential>;
}

/** Content of the `<ActionResult>` element. Undefined for an action that has none. */
export type Result = Fields | undefined;

/** An action returns its result, or throws an error that `errors.ts` knows. It checks permissions itself. */
export type Action =
  | ((call: SignedCall) => Promise<Result> | Result)
  /** An action whose parameters prove who calls. A signature is ignored. */
  | { readonly unsigned: (call: UnsignedCall) => Promise<Result> | Result };

/** The actions of a service, by their names. */
export type Actions = Readonly<Record<string, Action>>;
