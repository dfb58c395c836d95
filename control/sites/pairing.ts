import { hash } from 'node:crypto';
import { pairRow, type Pair } from '../../backend/engine/paired_buckets.ts';
import { RemoteError } from '../../backend/remotes/remote.ts';
import { remoteRows, type RemoteRow } from '../../backend/remotes/remote_rows.ts';
import { isPaired } from '../../backend/replication_configuration.ts';
import { unversionedKeysOf } from '../../backend/unversioned_keys.ts';
import { isLoopback } from '../../base/http/address.ts';
import { makeSiteKey, siteKeysFreshMs } from '../../iam/credentials/site_keys.ts';
import type { NewKey } from '../../iam/store/key_pair.ts';
import { ControlRefusedError, invalid } from '../refused_error.ts';
import { checkedEndpoint } from '../remotes/checks.ts';
import type { RemoteControl } from '../remotes/remote_control.ts';
import type { PairRequest } from './shapes.ts';
import { factsOf, ruleObstacle } from './buckets.ts';
import { forgetPast, leftPairRow, pagesOfHolders, readPast } from './earlier_pair.ts';
import { prepareExpiry } from './old_versions.ts';
import { mirrored, newOrder } from './orders.ts';
import type { OwnSite } from './own_site.ts';
import { OtherSite, type BodyOf } from './protocol.ts';
import { originalDialect, readDialect } from '../../backend/state/dialect_row.ts';
import type { DialectName } from '../../base/dialect/dialect.ts';
import { dialectOfPair, takeDialect } from './dialect.ts';

const maxNamed = 10;
const needsRelease = 'one of the sites may have been paired before, so both need release 0.22.1 or later';
/** Number of buckets that are paired before the command ends. */
const bucketsAtOnce = 500;
const defaults = { compareSeconds: 7 * 86_400, sampleShare: 0.01 };

export interface PairingOptions {
  readonly remotes: RemoteControl;
  /** Returns what needs a remote, other than replication and the pair. */
  readonly otherUses: (remote: string) => Promise<readonly string[]>;
  /** Returns the CA that a client of this host name needs, if any. */
  readonly ownAuthority: (host: string) => Promise<string | undefined>;
}

export interface Paired {
  /** Account of the other site's administrator. */
  readonly accountId: string;
  readonly notes: readonly string[];
}

type Join = BodyOf<'join'>;

interface Link {
  readonly remote: RemoteRow;
  /** The key with which the other site signs. */
  readonly incoming: NewKey;
  readonly pair: Pair;
}

/** Makes a pair. The site that the operator asks calls `pair`, which has the other one call `join`. */
export class Pairing {
  readonly #site: OwnSite;
  readonly #options: PairingOptions;

  constructor(site: OwnSite, options: PairingOptions) {
    this.#site = site;
    this.#options = options;
  }

  /**
   * Pairs this store, or pairs it again with new keys. The administrator's key of the other site isn't stored.
   */
  async pair(request: PairRequest, signal: AbortSignal): Promise<Paired> {
    const { engine, keys } = this.#site;
    const { name, own_name: ownName } = request;
    const [endpoint, ownEndpoint] = [request.endpoint, request.own_endpoint].map((text) =>
      safeEndpoint(text, request),
    ) as [string, string];
    if (name === ownName || endpoint === ownEndpoint)
      throw invalid('the two sites need different names and endpoints');
    const before = await pairRow.read(engine.state);
    if (before !== undefined && before.remote !== name)
      throw refusal(
        `this store is paired with ${before.remote}; give that name to replace it, or unpair first`,
      );
    if (before !== undefined && before.order.here !== 'open')
      throw refusal(
        "this site is fenced; pair at the other one, or if that is lost, run 's3d admin site failover -force' first",
      );
    const buckets = await this.#ownBuckets(name, before);

    const [incoming, outgoing] = [makeSiteKey(engine.randomBytes), makeSiteKey(engine.randomBytes)];
    const known = await remoteRows.at(name).read(engine.state);
    const keptCa = known?.endpoint === endpoint ? known.ca : undefined;
    const { ca = keptCa ?? null, bandwidth = known?.bytesPerSecond ?? null } = request;
    const place = { endpoint, region: engine.region, ca, bandwidth };
    const admin = { access_key_id: request.access_key_id, secret_access_key: request.secret_access_key };
    const asAdmin = await this.#options.remotes.trial(name, { ...place, ...admin });
    const remote = this.#options.remotes.rowOf(name, { ...place, ...fieldsOf(outgoing) });
    // A site that replaces a fenced one is fenced too, because it has yet to be filled.
    const there = before === undefined || before.order.there === 'open' ? 'open' : 'fenced';
    const order = newOrder(engine, { atMs: before?.order.atMs ?? 0, here: 'open', there });
    const terms = { pairedMs: order.atMs, ...termsOf(request, before) };
    const ownCa =
      request.own_ca === undefined ? await this.#ownAuthority(ownEndpoint) : (request.own_ca ?? undefined);
    const caller = { name: ownName, endpoint: ownEndpoint, ca: ownCa, region: engine.region, key: incoming };
    const other = new OtherSite(asAdmin, { remote: name, signal });
    const dialect = await this.#ownDialect(buckets);
    // A release without dialects would join all the same, but it refuses this call.
    if (dialect.name !== originalDialect.name) await other.call('dialect', {});
    const { past, isOutdated } = await this.#settlePast(other, { before, signal });
    const notes = await prepareExpiry(this.#site, { other, name, days: terms.expireVersionsDays });
    if (past.isNew && before !== undefined)
      await leftPairRow.write(engine.state, { pairedMs: before.pairedMs });
    await keys.add(incoming);
    const { accountId, dialect: agreed } = await other
      .call('join', {
        caller,
        key: outgoing,
        terms,
        bytesPerSecond: remote.bytesPerSecond,
        order,
        buckets,
        dialect,
        past,
      })
      .catch(async (error: unknown) => {
        await keys.keep((id) => id !== incoming.accessKeyId);
        throw error;
      });
    await takeDialect(engine, { own: dialect, name: agreed });
    const beganMs = await this.#begin(before, { isNew: past.isNew, isOutdated, signal });
    await this.#store({ remote, incoming, pair: { remote: name, ...terms, beganMs, order } });
    return { accountId, notes };
  }

  /** @returns the dialect of the pair */
  async join(
    { caller, key, terms, bytesPerSecond, order, buckets, dialect, past }: Join,
    signal: AbortSignal,
  ): Promise<DialectName> {
    const { engine, keys } = this.#site;
    const { name, endpoint, ca = null, region } = caller;
    if (await keys.has(caller.key.accessKeyId)) throw refusal('this is the same store');
    if (region !== engine.region)
      throw refusal(
        `its region is ${engine.region}, but clients sign for ${region}; give both sites the same`,
      );
    const before = await pairRow.read(engine.state);
    const known = before && (await remoteRows.at(before.remote).read(engine.state));
    if (before !== undefined && (before.remote !== name || known?.endpoint !== endpoint))
      throw refusal(
        `it is paired with ${before.remote} at ${known?.endpoint ?? '?'}; to replace that site, run the command at the one that stays`,
      );
    const ownBuckets = await this.#ownBuckets(name, before);
    const own = await this.#ownDialect(ownBuckets);
    const agreed = dialectOfPair(own, dialect);
    requireSameBuckets(ownBuckets, buckets);
    if (past?.isOutdated === undefined) await this.#requireNoPast(before, { theirs: past, signal });
    const fields = { endpoint, region, ca, bandwidth: bytesPerSecond ?? null, ...fieldsOf(caller.key) };
    await this.#callBack(
      new OtherSite(await this.#options.remotes.trial(name, fields), { remote: name, signal }),
    );
    const ownOrder = mirrored(order);
    // A caller that was cut off, restored or replaced may know nothing of a failover, and must catch up before it opens.
    const isFenced = before !== undefined && before.order.there !== 'open' && ownOrder.here === 'open';
    await takeDialect(engine, { own, name: agreed });
    const beganMs = await this.#begin(before, {
      isNew: past?.isNew === true,
      isOutdated: past?.isOutdated === true,
      signal,
    });
    await keys.add(key);
    await this.#store({
      remote: this.#options.remotes.rowOf(name, fields),
      incoming: key,
      pair: {
        remote: name,
        ...terms,
        beganMs,
        order: isFenced ? newOrder(engine, { ...ownOrder, there: 'fenced' }) : ownOrder,
      },
    });
    return agreed;
  }

  /** Decides whether the ledgers are reset, and checks that a reset would undo none of the other site's revocations. */
  async #settlePast(
    other: OtherSite,
    { before, signal }: { readonly before: Pair | undefined; readonly signal: AbortSignal },
  ): Promise<{ readonly past: NonNullable<Join['past']>; readonly isOutdated: boolean }> {
    const theirs = await other.call('past', {}).catch((error: unknown) => {
      if (error instanceof RemoteError && error.message.includes('older release')) return undefined;
      throw error;
    });
    if (theirs?.hasLedger === undefined) {
      await this.#requireNoPast(before, { theirs: theirs && { isNew: theirs.hasEnded }, signal });
      return { past: { isNew: false, revoked: [] }, isOutdated: false };
    }
    const ours = await readPast(this.#site);
    const isNew = ours.hasEnded || theirs.hasEnded;
    if (isNew) await this.#site.engine.requireFormat(13);
    const [ourMs = 0, theirMs = 0] = [ours.pairedMs, theirs.pairedMs];
    const differing: string[] = [];
    let isApart = false;
    for await (const holders of ours.hasLedger || theirs.hasLedger ? pagesOfHolders(this.#site) : []) {
      const answer = await other.call('past', {
        holders,
        isNew,
        isSamePairing: ourMs > 0 && ourMs === theirMs,
      });
      // Another gateway may have answered.
      if (answer.differing === undefined) throw refusal(needsRelease);
      differing.push(...answer.differing);
      isApart ||= answer.isApart === true;
    }
    requireNone(differing, { isNew });
    return {
      past: { isNew, revoked: [], isOutdated: isApart && theirMs < ourMs },
      isOutdated: isApart && ourMs < theirMs,
    };
  }

  /** An earlier release would pass on what was deleted since the last pair ended, or give back what was revoked. */
  async #requireNoPast(
    before: Pair | undefined,
    {
      theirs,
      signal,
    }: { readonly theirs: { readonly isNew: boolean } | undefined; readonly signal: AbortSignal },
  ): Promise<void> {
    const site = this.#site;
    // Releases 0.20.0 to 0.22.0 may have forgotten revocations, and this store may be a backup from before them.
    const mayRegain = theirs !== undefined && (await site.shared.identities.subject.read()).size > 0;
    const isSafe =
      before === undefined
        ? !(await readPast(site)).hasEnded && !mayRegain
        : await site.meet(before, { wantsQueue: false, signal }).then(
            () => true,
            (error: unknown) => (error instanceof RemoteError ? false : Promise.reject(error as Error)),
          );
    if (!isSafe || theirs?.isNew === true) throw refusal(needsRelease);
  }

  /** Ends the ledgers and the waiting deletions of an earlier pair, if this is a new one. Returns `Pair.beganMs`. */
  async #begin(
    before: Pair | undefined,
    { isNew, isOutdated, signal }: { isNew: boolean; isOutdated: boolean; signal: AbortSignal },
  ): Promise<number | undefined> {
    const { engine, shared } = this.#site;
    // If the other site took these stamps, it couldn't tell the next backup of that earlier pair.
    if (isOutdated && !isNew) await shared.identities.restamp('id');
    if (!isNew) return before?.beganMs;
    await engine.requireFormat(13);
    await forgetPast(this.#site, signal);
    return Math.floor(engine.clock());
  }

  /** A site is empty if it has nothing to which another dialect would give another meaning. */
  async #ownDialect(buckets: Join['buckets']): Promise<NonNullable<Join['dialect']>> {
    const site = this.#site;
    const uploads = await site.engine.state.scan({ table: 'multipart', prefix: new Uint8Array(), limit: 1 });
    const hasContent =
      uploads.items.length > 0 || site.buckets.served.length > 0 || buckets.some(({ isBlank }) => !isBlank);
    return {
      ...(await readDialect(site.engine.state)),
      isEmpty: !hasContent && !(await site.hasPrincipals()),
    };
  }

  /** Checks that this store can be paired, and returns its buckets. */
  async #ownBuckets(remote: string, before: Pair | undefined): Promise<Join['buckets']> {
    await this.#site.engine.requireFormat(9);
    if (before?.isEnding === true) throw refusal('an earlier pair is still being taken apart; try again');
    const [use] = await this.#options.otherUses(remote);
    if (use !== undefined)
      throw refusal(`the remote '${remote}' is used by ${use}; give the site another name`);
    const buckets: Join['buckets'] = [];
    for (const bucket of await this.#site.buckets.list()) {
      const obstacle = ruleObstacle(bucket, remote);
      if (obstacle !== undefined) throw refusal(`bucket ${bucket.name} can't be paired: ${obstacle}`);
      // Pairing versions all keys, so old versions of the excluded keys would fill the disks unnoticed.
      if (unversionedKeysOf(bucket) !== undefined)
        throw refusal(
          `bucket ${bucket.name} excludes keys from versioning, but in a pair all keys keep their versions; enable its versioning without exclusions, and let a lifecycle rule delete old versions`,
        );
      const digest = hash('sha256', JSON.stringify(Object.entries(factsOf(bucket)).sort()), 'base64url');
      const isBlank = await this.#site.buckets.isBlank(bucket);
      buckets.push({
        name: bucket.name,
        owner: bucket.owner.id,
        digest,
        isPaired: isPaired(bucket),
        isBlank,
      });
    }
    return buckets;
  }

  #ownAuthority(endpoint: string): Promise<string | undefined> {
    const { protocol, hostname } = new URL(endpoint);
    return protocol === 'https:'
      ? this.#options.ownAuthority(unbracketed(hostname))
      : Promise.resolve(undefined);
  }

  /** Another gateway of the caller may take a moment to know the new key. */
  async #callBack(caller: OtherSite): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await caller.call('ping', {});
        return;
      } catch (error) {
        if (!(error instanceof RemoteError)) throw error;
        if (error.code !== 'InvalidAccessKeyId' || attempt === 3)
          throw refusal(`it can't call back; check -own-endpoint and -own-ca: ${error.message}`);
      }
      await this.#site.engine.sleep(siteKeysFreshMs);
    }
  }

  async #store({ remote, incoming, pair }: Link): Promise<void> {
    const { engine, keys } = this.#site;
    const operations = [remoteRows.at(pair.remote).put(remote), pairRow.put(pair), leftPairRow.delete()];
    await engine.state.batch({ conditions: [], operations });
    this.#options.remotes.stored.refresh(pair.remote);
    await keys.keep((id) => id === incoming.accessKeyId);
    // A deletion before this would be undone. The exchange does the other buckets, and reports the problems.
    await this.#site.buckets.align(pair, { limit: bucketsAtOnce });
  }
}

/** The terms of an earlier pairing stay unless the request changes them. */
function termsOf(request: PairRequest, before: Pair | undefined): Omit<Join['terms'], 'pairedMs'> {
  const beforeSeconds = before && (before.comparison?.intervalMs ?? 0) / 1000;
  const seconds = request.compare_interval_seconds ?? beforeSeconds ?? defaults.compareSeconds;
  const sampleShare = request.compare_sample ?? before?.comparison?.sampleShare ?? defaults.sampleShare;
  return {
    deleteVersions: request.delete_versions ?? before?.deleteVersions ?? false,
    readThrough: request.read_through ?? before?.readThrough ?? false,
    comparison: seconds === 0 ? undefined : { intervalMs: seconds * 1000, sampleShare },
    expireVersionsDays: (request.expire_versions_days ?? before?.expireVersionsDays) || undefined,
  };
}

/** A bucket's lifecycle rules or public policy must not come to apply to the other site's objects unasked. */
function requireSameBuckets(ours: Join['buckets'], theirs: Join['buckets']): void {
  const byName = new Map(ours.map((bucket) => [bucket.name, bucket]));
  const differing = theirs.flatMap(({ name, owner, digest, isPaired, isBlank }) => {
    const twin = byName.get(name);
    if (twin !== undefined && twin.owner !== owner) return `${name} (another owner)`;
    if (twin === undefined || twin.digest === digest || (twin.isPaired && isPaired)) return [];
    // A store that replaces a lost site has the buckets of its config.
    return (twin.isPaired && isBlank) || (isPaired && twin.isBlank) ? [] : name;
  });
  if (differing.length === 0) return;
  const more = differing.splice(maxNamed).length;
  throw refusal(
    `both sites have these buckets, but with different settings: ${differing.join(', ')}${more > 0 ? ` and ${more} more` : ''}; make them equal, or delete one of each two`,
  );
}

function requireNone(granted: readonly string[], { isNew }: { isNew: boolean }): void {
  if (granted.length === 0) return;
  // A site that still counts as paired would pass a deletion on.
  const remedy = isNew
    ? 'delete each at the site where it is out of date'
    : 'replace the restored site by an empty store';
  const more = granted.length > maxNamed ? ` and ${granted.length - maxNamed} more` : '';
  throw refusal(
    `pairing may undo a revocation: ${granted.slice(0, maxNamed).join(', ')}${more}; make them equal, as with 's3d admin key remove', or ${remedy}`,
  );
}

function safeEndpoint(text: string, { allow_http: allowsHttp }: PairRequest): string {
  const endpoint = checkedEndpoint(text);
  const { protocol, hostname } = new URL(endpoint);
  if (protocol === 'https:' || allowsHttp === true || isLoopback(unbracketed(hostname))) return endpoint;
  throw invalid(
    `the secrets of all users would travel to ${endpoint} in plain text; use https://, or -allow-http`,
  );
}

function unbracketed(hostname: string): string {
  return hostname.startsWith('[') ? hostname.slice(1, -1) : hostname;
}

function fieldsOf(key: NewKey): { readonly access_key_id: string; readonly secret_access_key: string } {
  return { access_key_id: key.accessKeyId, secret_access_key: key.secretAccessKey };
}

function refusal(message: string): ControlRefusedError {
  return new ControlRefusedError('PairingRefused', message);
}
