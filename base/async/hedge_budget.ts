const earnedPerRequest = 0.1;
const maxSaved = 20;

/**
 * Limits hedged requests: those that are sent again to another server because the first one is slow. Each request adds
 * a tenth of a hedged request to the budget, so that a system that is slow as a whole doesn't get all requests twice.
 */
export class HedgeBudget {
  #saved = maxSaved;

  /** Adds to the budget. Call it once for each request. */
  earn(): void {
    this.#saved = Math.min(this.#saved + earnedPerRequest, maxSaved);
  }

  /** Takes one hedged request from the budget. Returns false if the budget is used up. */
  spend(): boolean {
    if (this.#saved < 1) return false;
    this.#saved -= 1;
    return true;
  }
}
