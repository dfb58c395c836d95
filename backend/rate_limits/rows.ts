import { essential } from '../../s3db/database.ts';
import { BackendError } from '../errors.ts';
import { arrayOf, boolean, integer, listOf, mapOf, number, oneOf, optional, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow, type ValueOf } from '../state/row.ts';

/** Every busy gateway reads all limits again and again, so their number is small. */
export const maxRateLimits = 1000;
const attempts = 20;

export interface Tenant {
  readonly kind: 'account' | 'user' | 'bucket';
  /** The account itself, or the one to which the user or the bucket belongs. */
  readonly accountId: string;
  /** For an account, its ID. */
  readonly name: string;
}

export interface RateLimit extends Tenant {
  readonly requestsPerSecond?: number | undefined;
  readonly bytesPerSecond?: number | undefined;
}

const rateLimit = mapOf<RateLimit>({
  kind: oneOf(['account', 'user', 'bucket']),
  accountId: text,
  name: text,
  requestsPerSecond: optional(integer),
  bytesPerSecond: optional(integer),
});

/** All limits are in one row, so that a gateway learns of changes by one read. */
export const limitsRow = defineRow({
  key: 'rate-limits',
  kind: 'rate limits',
  version: 1,
  fields: { limits: arrayOf(rateLimit) },
});

const use = listOf({ perSecond: number, wantsMore: boolean });

/** What one gateway has let tenants use in its last interval, with the store's time. */
export const useRows = defineRow({
  key: 'rate-use/',
  kind: 'rate use',
  version: 1,
  fields: { atMs: number, tenants: arrayOf(listOf({ key: text, requests: use, bytes: use })) },
});

export type TenantUse = Readonly<ValueOf<typeof useRows>['tenants'][number]>;
export type Use = Readonly<TenantUse['requests']>;

/** Returns text that identifies a tenant. Names of users ignore case, and those of buckets are unique in the store. */
export function tenantKey({ kind, accountId, name }: Tenant): string {
  return kind === 'user' ? `user:${accountId}:${name.toLowerCase()}` : `${kind}:${name}`;
}

/** The limits as administrators read and change them. */
export class StoredRateLimits {
  readonly #state: GlobalState;
  readonly #requireFormat: (version: 9) => Promise<void>;

  constructor(state: GlobalState, requireFormat: (version: 9) => Promise<void>) {
    this.#state = state;
    this.#requireFormat = requireFormat;
  }

  async list(): Promise<readonly RateLimit[]> {
    return (await limitsRow.read(this.#state))?.limits ?? [];
  }

  /**
   * Replaces both rates of a tenant. Without any rate, it removes the limit.
   * @throws BackendError InvalidRequest if there are too many limits, ServiceUnavailable
   */
  async set(limit: RateLimit): Promise<void> {
    const isLifted = limit.requestsPerSecond === undefined && limit.bytesPerSecond === undefined;
    // An older gateway would let everything through.
    if (!isLifted) await this.#requireFormat(9);
    const key = tenantKey(limit);
    const isDone = await limitsRow.update(this.#state, {
      attempts,
      // A limit must also work against a tenant that is filling the database's disk.
      conditions: [essential],
      change: ({ limits } = { limits: [] }) => {
        const others = limits.filter((other) => tenantKey(other) !== key);
        if (isLifted) return others.length === limits.length ? undefined : { limits: others };
        if (others.length >= maxRateLimits) {
          throw new BackendError(
            'InvalidRequest',
            `The store has ${maxRateLimits} rate limits, which is the most. Remove one, or limit an account in place of its users and buckets.`,
          );
        }
        return { limits: [...others, limit] };
      },
    });
    if (!isDone) throw new BackendError('ServiceUnavailable', 'Others are changing the limits. Try again.');
  }
}
