/** Ways to draw the parts of a request. */
import { hash } from 'node:crypto';
import type { Draft, Fields, Place, World } from '../step.ts';

/** Operations by name, each with its weight. One that isn't possible yet draws nothing. */
export type Operations = Readonly<Record<string, readonly [number, (world: World) => Draft | undefined]>>;

/** The values of headers or parameters. Those after `odd` are mistakes or rare, and are drawn seldom. */
export type Choices = Readonly<Record<string, readonly string[]>>;
export const odd = '\0';

export function oneOf({ random, subject }: World, values: readonly string[]): string {
  const at = values.indexOf(odd);
  if (at < 0) return random.pick(values);
  return random.pick(
    subject !== 'access' && random.chance(0.15) ? values.slice(at + 1) : values.slice(0, at),
  );
}

/** Draws each field with the same chance. */
export function some(world: World, chance: number, choices: Choices): Fields {
  return Object.fromEntries(
    Object.entries(choices)
      .filter(() => world.random.chance(chance))
      .map(([name, values]) => [name, oneOf(world, values)]),
  );
}

export function anyBucket({ random, buckets, name }: World): string {
  return random.chance(0.02) ? `${name}missing` : random.pick(buckets).name;
}

export function anyPlace(world: World): Place {
  const slashes = world.random.chance(world.subject === 'keys' ? 0.25 : 0.03)
    ? oneOf(world, ['/', '/', '//'])
    : '';
  return { bucket: anyBucket(world), key: slashes + world.random.pick(world.keys) };
}

/** Returns an object or a version, which was written in most cases. */
export function anyVersion(world: World): Place & { query: Fields } {
  const { random, versions } = world;
  if (versions.length === 0 || random.chance(0.2)) return { ...anyPlace(world), query: {} };
  const { bucket, key, id } = random.pick(versions);
  const versionId = [id, id, id, id, 'null', odd, '11111111-2222-4333-8444-555555555555', 'bad', ''];
  return { bucket, key, query: some(world, id === 'null' ? 0.1 : 0.4, { versionId }) };
}

export function withMd5(body: string, headers: Fields = {}): Pick<Draft, 'body' | 'headers'> {
  return { body, headers: { ...headers, 'content-md5': hash('md5', body, 'base64') } };
}

export function xml(name: string, ...content: string[]): string {
  return `<${name}>${content.join('')}</${name}>`;
}

export const tagSets = [
  'keep=yes',
  'keep=no',
  'team=a&keep=yes',
  'empty=',
  odd,
  'a=1&a=2',
  'a%20b=c%2Bd',
  'k=%C3%A4',
  'k=a%2Cb',
  '=v',
  `k=${'v'.repeat(257)}`,
];

export function tagDocument(world: World): string {
  const tags = [...new URLSearchParams(oneOf(world, tagSets))];
  return xml(
    'Tagging',
    xml('TagSet', ...tags.map(([key, value]) => xml('Tag', xml('Key', key), xml('Value', value)))),
  );
}

export const cannedAcls = [
  'private',
  'public-read',
  'public-read-write',
  'authenticated-read',
  'bucket-owner-full-control',
  odd,
  'nonsense',
];
