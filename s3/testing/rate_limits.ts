import { RateLimiter } from '../../backend/rate_limits/rate_limiter.ts';
import { limitsRow, type RateLimit } from '../../backend/rate_limits/rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import type { Clock } from '../../base/time/clock.ts';

/** Returns the limiter of a gateway whose store has one limit. */
export async function limiterWith(limit: RateLimit, clock: Clock): Promise<RateLimiter> {
  const state = new MemoryState();
  await limitsRow.write(state, { limits: [limit] });
  return new RateLimiter({ state, clock, logger: quietLogger });
}
