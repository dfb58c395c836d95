import type { Dialect } from '../../base/dialect/dialect.ts';
import { policyCache } from './compiled.ts';
import { parsePolicy, type Policy, type PolicyRules } from './document.ts';
import { policyInForce } from './minio/meaning.ts';
import { checkNewPolicy, refuseAsMinio } from './new_policy.ts';

const cacheBytes = 128 * 1024 ** 2;

/** Cache of compiled bucket policies, so that requests don't parse them. */
export class Policies {
  readonly #rules: Omit<PolicyRules, 'bucket'>;
  readonly #compiled = { asAws: policyCache(cacheBytes), asMinio: policyCache(cacheBytes) };

  constructor(rules: Omit<PolicyRules, 'bucket'>) {
    this.#rules = rules;
  }

  /**
   * Compiles a new policy for a bucket. It is checked for more mistakes than a policy that is already stored, because
   * refusing a stored one would close its bucket to everybody.
   * @throws PolicyError with the reason.
   */
  read(text: string, bucket: string, dialect?: Dialect): Policy {
    const rules = { ...this.#rules, bucket };
    if (dialect?.acceptedPolicies === true) {
      refuseAsMinio(text, bucket);
      return policyInForce(text, { rules, dialect });
    }
    const policy = parsePolicy(text, rules);
    checkNewPolicy(policy, text);
    return policy;
  }

  /**
   * Returns the compiled policy of a bucket.
   * @throws PolicyError if the stored text is invalid. The caller must then refuse all access.
   */
  of(text: string, bucket: string, dialect?: Dialect): Policy {
    const table = this.#compiled[dialect?.policyMeaning === true ? 'asMinio' : 'asAws'];
    const known = table.get(text);
    if (known !== undefined) return known;
    const policy = policyInForce(text, { rules: { ...this.#rules, bucket }, dialect });
    table.set(text, policy);
    return policy;
  }
}
