import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { widenedWarning } from '../../auth/policy/anonymous_only.ts';
import { idleParts, type IdlePart, type PolicyUse, type SignInFacts } from '../../auth/policy/warnings.ts';
import type { EngineContext } from '../../backend/engine/context.ts';
import { findBucket } from '../../backend/engine/read_bucket.ts';
import { decodeBucket } from '../../backend/engine/rows/bucket_row.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { BoundedCache } from '../../base/bounded_cache.ts';
import { allDocuments, changeMark } from '../../iam/store/documents.ts';

const maxListed = 200;
const bucketsAtOnce = 8;
const cacheBytes = 32 * 1024 ** 2;
/** Time after which the analysis lets requests have the thread. */
const turnMs = 5;
/** Stands among the cached parts of a policy for `needsProxy`. */
const onAddress: IdlePart = { message: '', opensAccess: false };

type Use = PolicyUse & { readonly wasMigrated?: boolean | undefined };

interface IdlePolicies {
  count: number;
  /** The first of them. */
  readonly listed: { readonly source: string; readonly parts: readonly IdlePart[] }[];
}

export interface Survey {
  /** Policies with a part whose idleness opens access. */
  readonly open: IdlePolicies;
  /** Policies that have only other parts without effect. */
  readonly harmless: IdlePolicies;
  /** Whether a policy tests addresses that no trusted proxy confirms. */
  needsProxy?: true;
  /** Number of the buckets and documents that it had to read. */
  reads: number;
}

interface Sources {
  readonly engine: EngineContext;
  /** The database of the identities. */
  readonly state: GlobalState;
  readonly signIn: () => SignInFacts;
}

/** Searches all stored policies for parts without effect. It analyses a text once, and reads the identities only after a change. */
export class PolicySurvey {
  readonly #sources: Sources;
  readonly #parts = new BoundedCache<readonly IdlePart[]>(cacheBytes, (parts) =>
    parts.reduce((bytes, { message }) => bytes + 64 + 2 * message.length, 160),
  );
  #identities: { readonly mark: string; readonly survey: Survey } | undefined;
  #turnEndMs = 0;

  constructor(sources: Sources) {
    this.#sources = sources;
  }

  async run(): Promise<Survey> {
    const { engine } = this.#sources;
    const signIn = this.#sources.signIn();
    const survey = structuredClone(await this.#ofIdentities(signIn));
    const scan = { table: 'buckets', prefix: new Uint8Array(), limit: 1000 } as const;
    for await (const { items } of scanPages(engine.state, scan)) {
      survey.reads += items.length;
      const found = await mapConcurrently(items, bucketsAtOnce, async ({ value }) => {
        const { name: bucket, settingPlaces, hasForeignIds: wasMigrated } = decodeBucket(value);
        const use = { kind: 'bucket', bucket, signIn, wasMigrated } as const;
        const parts = await this.#ofBucket(settingPlaces.get('policy'), use);
        return { source: `the policy of bucket '${bucket}'`, parts };
      });
      for (const { source, parts } of found) add(survey, source, parts);
    }
    return survey;
  }

  async #ofIdentities(signIn: SignInFacts): Promise<Survey> {
    const { state } = this.#sources;
    // The mark is read first, so that a change during the search causes another one.
    const mark = JSON.stringify([await changeMark(state), signIn]);
    if (this.#identities?.mark === mark) return { ...this.#identities.survey, reads: 0 };
    const survey: Survey = { open: { count: 0, listed: [] }, harmless: { count: 0, listed: [] }, reads: 0 };
    for await (const { source, kind, text } of allDocuments(state)) {
      const use = { kind, signIn };
      const key = cacheKey(text, use);
      add(survey, source, this.#parts.get(key) ?? (await this.#analyse(key, text, use)));
      survey.reads += 1;
    }
    this.#identities = { mark, survey };
    return survey;
  }

  /** @param place the policy or its digest, as the bucket's row has it */
  async #ofBucket(
    place: string | Uint8Array | undefined,
    use: Use & { readonly bucket: string },
  ): Promise<readonly IdlePart[]> {
    const known = place === undefined ? [] : this.#parts.get(cacheKey(place, use));
    if (known !== undefined) return known;
    // The policy may have changed since the scan.
    const row = (await findBucket(this.#sources.engine, use.bucket))?.row;
    const [now, text] = [row?.settingPlaces.get('policy'), row?.settings.get('policy')];
    return now === undefined || text === undefined ? [] : this.#analyse(cacheKey(now, use), text, use);
  }

  async #analyse(key: string, text: string, use: Use): Promise<readonly IdlePart[]> {
    if (performance.now() > this.#turnEndMs) {
      await nextTurn();
      this.#turnEndMs = performance.now() + turnMs;
    }
    const { dialect, trustsProxies = false } = use.signIn ?? {};
    const needsProxy = dialect?.forwardedAddresses === true && !trustsProxies && /"aws:SourceIp"/i.test(text);
    const parts = [...idleParts(text, use), ...(needsProxy ? [onAddress] : [])];
    const message = use.wasMigrated === true ? widenedWarning(text) : undefined;
    if (message !== undefined) parts.push({ message, opensAccess: true });
    this.#parts.set(key, parts);
    return parts;
  }
}

function cacheKey(content: string | Uint8Array, use: PolicyUse): string {
  return hash('sha256', JSON.stringify(use) + hash('sha256', content), 'base64');
}

function add(survey: Survey, source: string, found: readonly IdlePart[]): void {
  if (found.includes(onAddress)) survey.needsProxy = true;
  const parts = found.filter((part) => part !== onAddress);
  if (parts.length === 0) return;
  const policies = parts.some(({ opensAccess }) => opensAccess) ? survey.open : survey.harmless;
  policies.count += 1;
  if (policies.count <= maxListed) policies.listed.push({ source, parts });
}
