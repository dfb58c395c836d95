import { StepsExceededError } from './errors.ts';

/**
 * Steps that the evaluation of patterns may still take. The author of a policy chooses the patterns and a stranger the
 * texts, so together they could make one request cost seconds. A step takes a few nanoseconds.
 */
export class StepBudget {
  #left: number;

  constructor(steps: number) {
    this.#left = steps;
  }

  get left(): number {
    return this.#left;
  }

  add(steps: number): void {
    this.#left += steps;
  }

  /** @throws StepsExceededError if fewer steps are left. */
  spend(steps: number): void {
    const left = this.#left - steps;
    this.#left = Math.max(0, left);
    if (left < 0) throw new StepsExceededError();
  }
}
