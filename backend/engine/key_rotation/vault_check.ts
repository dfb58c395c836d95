import { isDeepStrictEqual } from 'node:util';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { builtInKeyId } from '../../content/encryption/built_in_key.ts';
import type { Keyring } from '../../content/encryption/keyring.ts';
import { problemsOf, type VaultState } from '../../content/encryption/vault_keys.ts';
import type { EngineContext } from '../context.ts';

/** Interval at which a reloaded key file is noticed. */
const pollMs = 1000;
/** Many keys are checked less often, so that they don't fill Vault's audit log. */
const pausePerKeyMs = 200;

/** Asks Vault again and again whether its keys can be used, and logs each change. It can't be paused, so it is no job. */
export class VaultCheck {
  readonly #context: EngineContext;
  readonly #loop: WorkLoop;
  #last:
    { readonly ring: Keyring; readonly state: VaultState | undefined; readonly dueMs: number } | undefined;
  #logged: readonly string[] = [];

  constructor(context: EngineContext) {
    this.#context = context;
    this.#loop = new WorkLoop({
      name: 'the check of Vault',
      turn: () => this.#check().then(() => pollMs),
      failed: (error) => {
        this.#last = undefined;
        context.logger.warn({ err: error }, 'could not check the keys in Vault; will retry');
        return 5 * pollMs;
      },
    });
  }

  /** Result of the last check of the present key file. Undefined if that names no key in Vault. */
  get state(): VaultState | 'unknown' | undefined {
    const ring = this.#context.protection.keys?.ring;
    if (ring?.vault === undefined || ring.vaultKeys.length === 0) return undefined;
    return (this.#last?.ring === ring ? this.#last.state : undefined) ?? 'unknown';
  }

  start(): void {
    // Without a key file, no reload can bring a Vault.
    if (this.#context.protection.keys?.ring.active.id !== builtInKeyId) this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  async #check(): Promise<void> {
    const { protection, logger, monotonicMs } = this.#context;
    const { keys } = protection;
    if (keys?.transit === undefined) return;
    const { ring, transit } = keys;
    if (this.#last?.ring === ring && monotonicMs() < this.#last.dueMs) return;
    await protection.start.passed();
    const state = await keys.checkVault();
    const pauseMs = Math.max(transit.refreshMs, pausePerKeyMs * ring.vaultKeys.length);
    const ending = state?.endingToken;
    if (ending !== undefined && !isDeepStrictEqual(ending, this.#last?.state?.endingToken))
      logger.warn({ isSoon: ending.isSoon }, ending.problem);
    this.#last = { ring, state, dueMs: monotonicMs() + pauseMs };
    const problems = problemsOf(state);
    for (const problem of problems) if (!this.#logged.includes(problem)) logger.error({}, problem);
    if (problems.length === 0 && this.#logged.length > 0)
      logger.info({}, 'the keys in Vault can be used again');
    this.#logged = problems;
  }
}
