/** Edits what a bucket's policy lets everybody do below a prefix. */
import { isDeepStrictEqual } from 'node:util';
import { anonymousRights } from '../../provision/volumes/default_buckets.ts';

type Names = string | readonly string[];

export interface Statement {
  readonly Effect: string;
  readonly Principal?: '*' | { readonly AWS?: Names };
  readonly Action?: Names;
  readonly Resource?: Names;
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, Names>>>>;
}

interface Place {
  readonly bucket: string;
  readonly prefix: string;
}

function list(names: Names | undefined): readonly string[] {
  return typeof names === 'string' ? [names] : (names ?? []);
}

export function isForEverybody({ Effect, Principal }: Statement): boolean {
  return Effect === 'Allow' && (Principal === '*' || list(Principal?.AWS).includes('*'));
}

function grant(action: string, resource: string, prefix = ''): Statement {
  return {
    ...{ Effect: 'Allow', Principal: { AWS: ['*'] }, Action: [action], Resource: [resource] },
    ...(prefix !== '' && { Condition: { StringEquals: { 's3:prefix': [prefix] } } }),
  };
}

/** Splits a statement into grants of one action each. Returns undefined if `mc anonymous set` writes none of its kind. */
function grantsOf(statement: Statement): Statement[] | undefined {
  const { Action, Resource, Condition } = statement;
  const prefixes = Condition?.['StringEquals']?.['s3:prefix'];
  const isPlain =
    Condition === undefined || isDeepStrictEqual(Condition, { StringEquals: { 's3:prefix': prefixes } });
  if (!isForEverybody(statement) || !isPlain || list(prefixes).includes('')) return undefined;
  if (Action === undefined || Resource === undefined) return undefined;
  return list(Action).flatMap((action) =>
    list(Resource).flatMap((resource) =>
      list(prefixes ?? '').map((prefix) => grant(action, resource, prefix)),
    ),
  );
}

function grantsFor(word: string, { bucket, prefix }: Place): Statement[] {
  const rights = anonymousRights.get(word);
  if (rights === undefined) throw new Error(`'${word}' is none of ${[...anonymousRights.keys()].join(', ')}`);
  const arn = `arn:aws:s3:::${bucket}`;
  return rights.flatMap((one) => [
    ...one.bucket.map((action) => grant(`s3:${action}`, arn, action === 'ListBucket' ? prefix : '')),
    ...one.objects.map((action) => grant(`s3:${action}`, `${arn}/${prefix}*`)),
  ]);
}

function isAmong(grants: readonly Statement[], one: Statement): boolean {
  return grants.some((other) => isDeepStrictEqual(one, other));
}

/** Returns the word for what everybody may do at a place, or `custom`. */
export function accessOf(statements: readonly Statement[], place: Place): string {
  const grants = statements.flatMap((one) => grantsOf(one) ?? []);
  const word = ['public', 'download', 'upload'].find((each) =>
    grantsFor(each, place).every((one) => isAmong(grants, one)),
  );
  return word ?? (statements.length === 0 ? 'private' : 'custom');
}

/** Replaces the rights of everybody at a place. Those at other prefixes stay, and so do all other statements. */
export function withAccess(
  statements: readonly Statement[],
  { word, ...place }: Place & { readonly word: string },
): Statement[] {
  const arn = `arn:aws:s3:::${place.bucket}`;
  const replaced = grantsFor('public', place);
  const before = statements.flatMap((one) => grantsOf(one) ?? []);
  const elsewhere = before.filter(
    ({ Resource }) => ![arn, `${arn}/${place.prefix}*`].includes(list(Resource).join()),
  );
  // Other prefixes share these rights for the bucket.
  const shared = elsewhere.flatMap(({ Action }) => [
    grant('s3:GetBucketLocation', arn),
    ...(list(Action).includes('s3:PutObject') ? [grant('s3:ListBucketMultipartUploads', arn)] : []),
  ]);
  const ofBucket = before.filter(
    (one) => list(one.Resource).includes(arn) && (!isAmong(replaced, one) || isAmong(shared, one)),
  );
  const groups = Map.groupBy(
    [...ofBucket, ...elsewhere, ...grantsFor(word, place)],
    ({ Resource, Condition }) => JSON.stringify([Resource, Condition]),
  );
  const merged = [...groups.values()].map((group) =>
    group.reduce((all, one) => ({
      ...all,
      Action: [...new Set([...list(all.Action), ...list(one.Action)])],
    })),
  );
  return [...statements.filter((one) => grantsOf(one) === undefined), ...merged];
}
