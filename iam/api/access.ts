import type { Credential } from '../../auth/credentials.ts';
import { evaluateAccess, principalArn } from '../../auth/policy/access.ts';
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
    const { credential, accountId, signed } = this;
    const action = `iam:${facts.action ?? signed.action}`;
    const ofCall = conditionValues(facts);
    const { decision } = evaluateAccess({
      credential,
      action,
      resource,
      resourceAccount: accountId,
      values: (key) => ofCall(key) ?? signed.values(key),
    });
    if (decision === 'allowed') return;
    const reason =
      decision === 'explicitDeny' ? 'with an explicit deny' : 'because no policy allows the action';
    throw new QueryError(
      'AccessDenied',
      `User: ${principalArn(credential)} is not authorized to perform: ${action} on resource: ${facts.shown ?? resource} ${reason}`,
    );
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
}
