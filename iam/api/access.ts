import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess, principalArn } from '../../auth/policy/access.ts';
import type { AccessAnswer } from '../../auth/policy/answer.ts';
import { allowAll } from '../login/own_access.ts';
import type { SignedCall } from '../query/actions.ts';
import { QueryError } from '../query/errors.ts';
import { actorOf } from '../store/audit.ts';
import type { ChangeOptions, Directory, DirectoryChange } from '../store/directory.ts';
import { conditionValues, type Facts } from './condition_keys.ts';

type Caller = Pick<SignedCall, 'action' | 'client' | 'values' | 'credential' | 'currentCredential'>;

/** A caller's rights to the identities of its account. The IAM API and MinIO's admin API both decide here. */
export class IamAccess<Signed extends Caller = Caller> {
  readonly directory: Directory;
  readonly accountId: string;
  readonly signed: Signed;
  #credential: Credential;

  constructor(signed: Signed, directory: Directory) {
    this.signed = signed;
    this.directory = directory;
    this.#credential = signed.credential;
    this.accountId = signed.credential.accountId;
  }

  /** The caller, with the rights that were read last. */
  get credential(): Credential {
    return this.#credential;
  }

  /**
   * Checks that the caller may do the call's action, or `facts.action`, on a resource.
   * @param facts.shown replaces the ARN in the error, if that would tell whether an entity exists.
   * @throws QueryError AccessDenied
   */
  authorize(
    resource: string,
    facts: Facts & { readonly action?: string; readonly shown?: string } = {},
  ): void {
    const { credential, signed } = this;
    const { action = signed.action } = facts;
    const decision = this.#decide(resource, { ...facts, action });
    if (decision === 'allowed') return;
    const reason =
      decision === 'explicitDeny' ? 'with an explicit deny' : 'because no policy allows the action';
    throw new QueryError(
      'AccessDenied',
      `User: ${principalArn(credential)} is not authorized to perform: iam:${action} on resource: ${facts.shown ?? resource} ${reason}`,
    );
  }

  /** Returns whether the caller may do an action on a resource. */
  allows(resource: string, action: string): boolean {
    return this.#decide(resource, { action }) === 'allowed';
  }

  /** Returns the access for what needs no `Allow` on the caller's own user. Each `Deny` and all limits still hold. */
  withOwnAccess(): IamAccess {
    const policies = [...(this.credential.policies ?? []), { source: 'own access', rights: allowAll }];
    return new IamAccess({ ...this.signed, credential: { ...this.credential, policies } }, this.directory);
  }

  /** Each attempt reads the caller's rights again. With older ones, a call could undo the change that took them away. */
  change<T>(work: (change: DirectoryChange) => Promise<T>, options?: ChangeOptions): Promise<T> {
    return this.directory.change(
      actorOf(this.signed),
      async (change) => {
        this.#credential = await this.signed.currentCredential();
        return work(change);
      },
      options,
    );
  }

  #decide(resource: string, facts: Facts & { readonly action: string }): AccessAnswer['decision'] {
    const ofCall = conditionValues(facts);
    return evaluateAccess({
      credential: this.credential,
      action: `iam:${facts.action}`,
      resource,
      resourceAccount: this.accountId,
      values: (key) => ofCall(key) ?? this.signed.values(key),
    }).decision;
  }
}
