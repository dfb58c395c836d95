import { policyCache } from './compiled.ts';
import { parsePolicy, type Policy, type PolicyRules } from './document.ts';
import { checkNewPolicy } from './new_policy.ts';

const cacheBytes = 128 * 1024 ** 2;

/** Cache of compiled bucket policies, so that requests don't parse them. */
export class Policies {
  readonly #rules: Omit<PolicyRules, 'bucket'>;
  readonly #compiled = policyCache(cacheBytes);

  constructor(rules: Omit<PolicyRules, 'bucket'>) {
    this.#rules = rules;
  }

  /**
   * Compiles a new policy for a bucket. It is checked for more mistakes than a policy that is already stored, because
   * refusing a stored one would close its bucket to everybody.
   * @throws PolicyError with the reason.
   */
  read(text: string, bucket: string): Policy {
    const policy = this.#parse(text, bucket);
    checkNewPolicy(policy, text);
    return policy;
  }

  /**
   * Returns the compiled policy of a bucket.
   * @throws PolicyError if the stored text is invalid. The caller must then refuse all access.
   */
  of(text: string, bucket: string): Policy {
    const known = this.#compiled.get(text);
    if (known !== undefined) return known;
    const policy = this.#parse(text, bucket);
    this.#compiled.set(text, policy);
    return policy;
  }

  #parse(text: string, bucket: string): Policy {
    return parsePolicy(text, { ...this.#rules, bucket });
  }
}
