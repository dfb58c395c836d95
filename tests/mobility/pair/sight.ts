/** What clients see of a site. It is learnt by S3 requests alone. */
import type { NewKey } from '../../../iam/store/key_pair.ts';
import { Violation } from '../model.ts';
import { contentOf, writeOf, type Answer } from '../store.ts';
import { adminOf, type PairedSite, type Revisions } from './site.ts';

/** All that a client has of a site. */
export type Entrance = Pick<PairedSite, 'send' | 'revisions'>;

/** An entry of ListObjectVersions. */
export interface Listed {
  /** `ACCOUNT/BUCKET/KEY`, and then the number of the write or the ID of the marker. */
  readonly name: string;
  /** `ACCOUNT/BUCKET`. */
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  /** Undefined for a delete marker. */
  readonly write: number | undefined;
  readonly isLatest: boolean;
  readonly modifiedMs: number;
}

export interface Sight {
  readonly revisions: Revisions;
  /** Each is `ACCOUNT/BUCKET`. */
  readonly buckets: ReadonlySet<string>;
  /** By their names, in the order of the listings. */
  readonly versions: ReadonlyMap<string, Listed>;
  /** The users' keys whose signatures are accepted, by their secrets. */
  readonly signers: ReadonlyMap<string, NewKey>;
  /** Who gets each current version by a GET of its key: `owner`, `anonymous`, or a key's secret. */
  readonly readers: ReadonlyMap<string, ReadonlySet<string>>;
}

/** What a bucket's policy and lifecycle rules say. */
export interface Settings {
  readonly isPublic: boolean;
  /** Prefixes whose current versions expire after a day. */
  readonly expiring: readonly string[];
  readonly expiresNoncurrent: boolean;
  readonly hasRules: boolean;
}

/** Before the first look at a site. */
export const noSight: Sight = {
  revisions: { users: 0, buckets: 0, objects: 0 },
  ...{ buckets: new Set(), versions: new Map(), signers: new Map(), readers: new Map() },
};

/** @param options.before the last sight, whose answers count for as long as the site has written nothing of their kind */
export async function see(
  site: Entrance,
  { keys, before }: { readonly keys: readonly NewKey[]; readonly before: Sight },
): Promise<Sight> {
  const { revisions } = site;
  if (revisions === before.revisions) return before;
  const isSame = (...kinds: (keyof Revisions)[]): boolean =>
    kinds.every((kind) => revisions[kind] === before.revisions[kind]);
  const buckets = isSame('buckets') ? before.buckets : await listBuckets(site);
  const signers = isSame('users') ? before.signers : await findSigners(site, keys);
  const versions = new Map(isSame('buckets', 'objects') ? before.versions : []);
  for (const bucket of isSame('buckets', 'objects') ? [] : buckets)
    for (const version of await listVersions(site, bucket)) versions.set(version.name, version);
  const readers = new Map<string, ReadonlySet<string>>();
  for (const version of versions.values().filter(isCurrentObject)) {
    const known = isSame('users', 'buckets') ? before.readers.get(version.name) : undefined;
    readers.set(version.name, known ?? (await findReaders(site, { version, signers })));
  }
  return { revisions, buckets, versions, signers, readers };
}

async function listBuckets(site: Entrance): Promise<Set<string>> {
  const buckets = new Set<string>();
  for (const account of ['1', '2']) {
    const listing = textOf(await site.send('GET /', { key: adminOf(account) }));
    for (const name of elements(listing, 'Name')) buckets.add(`${account}/${name}`);
  }
  return buckets;
}

async function findSigners(site: Entrance, keys: readonly NewKey[]): Promise<Sight['signers']> {
  const signers = new Map<string, NewKey>();
  for (const key of keys) {
    const { body } = await site.send('GET /fixed?location', { key });
    if (!/InvalidAccessKeyId|SignatureDoesNotMatch/.test(body.toString()))
      signers.set(key.secretAccessKey, key);
  }
  return signers;
}

async function findReaders(
  site: Entrance,
  { version, signers }: { readonly version: Listed; readonly signers: Sight['signers'] },
): Promise<Set<string>> {
  const readers = new Set<string>();
  for (const [reader, key] of clientsOf(version.bucket, signers)) {
    const answer = await site.send(`GET ${pathOf(version.bucket)}/${version.key}`, { key });
    if (answer.status === 403) continue;
    requireContent(answer, version);
    readers.add(reader);
  }
  return readers;
}

export async function listVersions(site: Entrance, bucket: string): Promise<Listed[]> {
  const listing = textOf(await askOwner(site, bucket, '?versions'));
  return Array.from(listing.matchAll(/<(Version|DeleteMarker)>(.*?)<\/\1>/g), ([, kind, entry = '']) => {
    const field = (name: string): string => elements(entry, name)[0] ?? '';
    const [key, versionId] = [field('Key'), field('VersionId')];
    const write = kind === 'Version' ? writeOf(Number(field('Size'))) : undefined;
    return {
      ...{ bucket, key, versionId, write },
      name: `${bucket}/${key} ${write === undefined ? `marker ${versionId}` : `#${write}`}`,
      isLatest: field('IsLatest') === 'true',
      modifiedMs: Date.parse(field('LastModified')),
    };
  });
}

export async function readSettings(site: Entrance, bucket: string): Promise<Settings> {
  const policy = await askOwner(site, bucket, '?policy');
  const { Statement = [] } = JSON.parse(policy.status === 404 ? '{}' : textOf(policy)) as {
    Statement?: Record<string, unknown>[];
  };
  // The only condition here is that of a statement which a merge has switched off.
  const effects = Statement.filter((one) => one['Action'] === 's3:GetObject' && !('Condition' in one));
  const lifecycle = await askOwner(site, bucket, '?lifecycle');
  const rules = lifecycle.status === 404 ? [] : elements(textOf(lifecycle), 'Rule');
  return {
    isPublic: effects.length > 0 && effects.every((one) => one['Effect'] === 'Allow'),
    expiring: rules.filter((rule) => rule.includes('<Days>')).flatMap((rule) => elements(rule, 'Prefix')),
    expiresNoncurrent: rules.some((rule) => rule.includes('<NoncurrentDays>')),
    hasRules: rules.length > 0,
  };
}

/**
 * Returns the answers that a sight leaves out: each client's listing of each bucket, and its GET of the keys that
 * have no current version. It also reads each version by its ID.
 * @param keys each is `ACCOUNT/BUCKET/KEY`
 */
export async function askTheRest(
  site: Entrance,
  { sight, keys }: { readonly sight: Sight; readonly keys: ReadonlySet<string> },
): Promise<Set<string>> {
  const answers = new Set<string>();
  const current = new Set(sight.versions.values().filter(isCurrentObject).map(keyOf));
  for (const bucket of sight.buckets) {
    const absent = [...keys.difference(current)].filter((one) => one.startsWith(`${bucket}/`));
    for (const [reader, key] of clientsOf(bucket, sight.signers)) {
      for (const target of [`${bucket}?list-type=2`, ...absent]) {
        const { status, body } = await site.send(`GET ${pathOf(target)}`, { key });
        const listed = elements(body.toString(), 'Contents').join('');
        answers.add(`${reader} gets ${status} for ${target} ${listed}`);
      }
    }
  }
  for (const version of sight.versions.values().filter(({ write }) => write !== undefined))
    requireContent(
      await askOwner(site, version.bucket, `/${version.key}?versionId=${version.versionId}`),
      version,
    );
  return answers;
}

export function isCurrentObject({ isLatest, write }: Listed): boolean {
  return isLatest && write !== undefined;
}

/** Returns `ACCOUNT/BUCKET/KEY`. */
export function keyOf({ bucket, key }: Listed): string {
  return `${bucket}/${key}`;
}

/** Returns the newest version or marker of the same key. */
export function latestOf({ versions }: Sight, version: Listed): Listed | undefined {
  return versions.values().find((one) => one.isLatest && keyOf(one) === keyOf(version));
}

function clientsOf(bucket: string, signers: Sight['signers']): [string, NewKey | undefined][] {
  return [['owner', adminOf(bucket[0] ?? '')], ['anonymous', undefined], ...signers];
}

function askOwner(site: Entrance, bucket: string, rest: string): Promise<Answer> {
  return site.send(`GET ${pathOf(bucket)}${rest}`, { key: adminOf(bucket[0] ?? '') });
}

function pathOf(name: string): string {
  return name.slice(name.indexOf('/'));
}

function requireContent({ status, body }: Answer, { name, write = 0 }: Listed): void {
  if (status !== 200 || !contentOf(write).equals(body))
    throw new Violation('a GET returns what is listed', `${name}: ${status} ${body.toString()}`);
}

function textOf({ status, body }: Answer): string {
  if (status !== 200) throw new Violation('an owner is answered', `${status} ${body.toString()}`);
  return body.toString();
}

function elements(xml: string, name: string): string[] {
  return xml
    .split(`<${name}>`)
    .slice(1)
    .map((rest) => rest.slice(0, rest.indexOf(`</${name}>`)));
}
