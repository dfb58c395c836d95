/** The key with which the other site of a pair signs its requests to this one. It is no user's, so it isn't replicated. */
import type { Credential } from '../../auth/credentials.ts';
import { siteAccountId } from '../../backend/replication_configuration.ts';
import { arrayOf, bytes, mapOf, text } from '../../backend/state/fields.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { defineRow } from '../../backend/state/row.ts';
import { essential } from '../../s3db/database.ts';
import { isPossibleKeyId, makeKeyPair, type NewKey } from '../store/key_pair.ts';
import type { SecretSealer } from '../store/sealed_secret.ts';
import { UserRefusedError } from '../store/user_refusals.ts';
import { ReadCache } from './read_cache.ts';

const prefix = 'SITE';
/** Time after which every gateway knows of a change. */
export const siteKeysFreshMs = 1000;
/** While a pairing is under way, the former key still works. Older ones are those of attempts that were interrupted. */
const maxKeys = 4;

const keysRow = defineRow({
  key: 'site:keys',
  kind: 'keys of the other site',
  version: 1,
  fields: { keys: arrayOf(mapOf({ accessKeyId: text, sealedSecret: bytes })) },
});

type StoredKeys = Parameters<typeof keysRow.put>[0]['keys'];

export function makeSiteKey(randomBytes: (length: number) => Uint8Array): NewKey {
  const { accessKeyId, secretAccessKey } = makeKeyPair(randomBytes);
  return { accessKeyId: prefix + accessKeyId, secretAccessKey };
}

export function isSiteKeyId(accessKeyId: string): boolean {
  return accessKeyId.startsWith(prefix) && isPossibleKeyId(accessKeyId.slice(prefix.length));
}

export class SiteKeys {
  readonly #state: GlobalState;
  readonly #sealer: SecretSealer;
  readonly #cache: ReadCache<readonly Credential[]>;

  constructor(options: {
    readonly state: GlobalState;
    readonly sealer: SecretSealer;
    readonly monotonicMs: () => number;
  }) {
    this.#state = options.state;
    this.#sealer = options.sealer;
    this.#cache = new ReadCache({ freshMs: siteKeysFreshMs, monotonicMs: options.monotonicMs });
  }

  async find(accessKeyId: string): Promise<Credential | undefined> {
    return (await this.#cache.get('', () => this.#read())).find((key) => key.accessKeyId === accessKeyId);
  }

  /** Reads without the cache. */
  async has(accessKeyId: string): Promise<boolean> {
    return (await this.#read()).some((key) => key.accessKeyId === accessKeyId);
  }

  add({ accessKeyId, secretAccessKey }: NewKey): Promise<void> {
    const key = { accessKeyId, sealedSecret: this.#sealer.seal(secretAccessKey, accessKeyId) };
    return this.#change((keys) => [...keys.toSpliced(1, keys.length - maxKeys + 1), key]);
  }

  /** Removes all keys that aren't wanted. */
  keep(isWanted: (accessKeyId: string) => boolean): Promise<void> {
    return this.#change((keys) => keys.filter(({ accessKeyId }) => isWanted(accessKeyId)));
  }

  async #change(edit: (keys: StoredKeys) => StoredKeys): Promise<void> {
    const isStored = await keysRow.update(this.#state, {
      change: (row) => ({ keys: edit(row?.keys ?? []) }),
      attempts: 5,
      conditions: [essential],
    });
    this.#cache.forget();
    if (!isStored) throw new UserRefusedError('Busy', 'another request is changing the pair; try again');
  }

  async #read(): Promise<Credential[]> {
    return ((await keysRow.read(this.#state))?.keys ?? []).map(({ accessKeyId, sealedSecret }) => ({
      accessKeyId,
      secretAccessKey: this.#sealer.open(sealedSecret, accessKeyId),
      accountId: siteAccountId,
      displayName: 'paired-site',
      admin: false,
      // The test of a remote lists its buckets. This account has none.
      policy: [{ bucket: '*', actions: ['s3:ListAllMyBuckets'] }],
      isSite: true,
    }));
  }
}
