import type { Use } from './rows.ts';

/** All gateways together may be ahead of the limit by its amount for this many seconds before they make up for it. */
const toleratedS = 2;
/** Time over which they make up for it. With a shorter one, the delay of the reports makes the rate swing. */
const repayS = 4;
/** An excess of more seconds is forgiven. */
const maxExcessS = 30;
/** Part of its limit that a tenant keeps while it makes up for an excess. */
const leastPart = 0.1;

/**
 * One gateway's token bucket for one rate of a tenant. It holds a second's tokens of the whole limit, so that load can move
 * here at once, and fills at the gateway's share. Those who took more than its balance wait in the order of their tickets.
 */
export class Allowance {
  readonly #monotonicMs: () => number;
  #limit = Infinity;
  /** What all gateways together may use in a second now. */
  #budget = Infinity;
  #share = Infinity;
  /** Sums of all tokens so far. */
  #granted = 0;
  #taken = 0;
  #filledMs = -Infinity;
  #takenAtReport = 0;
  #wantsMore = false;
  /** Amount by which all gateways together are ahead of the limit. */
  #excess = 0;

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** This gateway's part of the limit, per second. Infinity if there is no limit. */
  get share(): number {
    return this.#share;
  }

  get hasExcess(): boolean {
    return this.#excess > toleratedS * this.#limit;
  }

  setLimit(limit = Infinity): void {
    if (limit === this.#limit) return;
    this.#share = this.#limit === Infinity ? limit : (this.#share / this.#limit) * limit;
    this.#limit = limit;
    this.#budget = limit;
    this.#excess = 0;
    this.#filledMs = -Infinity;
  }

  balance(): number {
    if (this.#share === Infinity) return Infinity;
    const nowMs = this.#monotonicMs();
    const filled = this.#granted + ((nowMs - this.#filledMs) / 1000) * this.#share;
    this.#granted = Math.min(filled, this.#taken + Math.max(1, this.#budget));
    this.#filledMs = nowMs;
    return this.#granted - this.#taken;
  }

  /** Takes tokens whether or not they are there, and returns the ticket for `waitMs`. */
  take(amount: number): number {
    if (this.balance() < amount) this.#wantsMore = true;
    this.#taken += amount;
    return this.#taken;
  }

  giveBack(amount: number): void {
    this.#taken -= amount;
  }

  /** Returns the time until the tokens of a ticket are there, if the share stays as it is. */
  waitMs(ticket: number): number {
    if (this.balance() === Infinity) return 0;
    return Math.max(0, ((ticket - this.#granted) / this.#share) * 1000);
  }

  noteRefusal(): void {
    this.#wantsMore = true;
  }

  /** Returns the use since the last call, which was this many seconds ago. */
  report(seconds: number): Use {
    const perSecond = Math.max(0, this.#taken - this.#takenAtReport) / seconds;
    const use = { perSecond, wantsMore: this.#wantsMore };
    this.#takenAtReport = this.#taken;
    this.#wantsMore = false;
    return use;
  }

  /**
   * Computes the share from the last reports. A gateway may take all that the others leave, so a tenant below its limit
   * isn't refused wherever its load goes. Several may then take the same spare tokens, and the tenant makes up for that.
   */
  divide({ own, others, seconds }: { own: Use; others: readonly Use[]; seconds: number }): void {
    const limit = this.#limit;
    if (limit === Infinity) return;
    const used = others.reduce((sum, { perSecond }) => sum + perSecond, own.perSecond);
    this.#excess = Math.min(Math.max(0, this.#excess + (used - limit) * seconds), maxExcessS * limit);
    const repayment = Math.max(0, this.#excess - toleratedS * limit) / repayS;
    this.#setBudget(Math.max(leastPart * limit, limit - repayment), others);
  }

  /** Forgets the other gateways. */
  reset(): void {
    this.#excess = 0;
    this.#setBudget(this.#limit, []);
  }

  #setBudget(budget: number, others: readonly Use[]): void {
    // The time until now counts at the old share.
    this.balance();
    this.#budget = budget;
    this.#share = fairShare(budget, others);
  }
}

/** Returns the max-min fair share of one who takes all it can get: others keep what they use, up to an equal part. */
function fairShare(total: number, others: readonly Use[]): number {
  const modest = others.filter(({ wantsMore }) => !wantsMore).map(({ perSecond }) => perSecond);
  let left = total;
  let takers = others.length + 1;
  for (const perSecond of modest.sort((a, b) => a - b)) {
    if (perSecond >= left / takers) break;
    left -= perSecond;
    takers -= 1;
  }
  return left / takers;
}
