import { factsOf } from '../facts.ts';
import type { Difference, Predicates } from './difference.ts';

type Side = 'minio' | 's3d';
type Excuse = (name: string, difference: Difference) => boolean;

function keysOf({ world, step }: Difference): string[] {
  return world.versions
    .filter(({ bucket }) => bucket === step.bucket)
    .map(({ key }) => key.replace(/^\/+/, ''));
}

/** Why only one side may list a key or a common prefix. */
const excuses = {
  deletedFolders: [
    'minio',
    (name, difference) =>
      name.endsWith('/') &&
      difference.step.query['delimiter'] === '/' &&
      keysOf(difference).some((key) => key.startsWith(name)),
  ],
  keysBelowObjects: [
    's3d',
    (name, difference) => keysOf(difference).some((key) => name.startsWith(`${key}/`)),
  ],
} satisfies Record<string, [Side, Excuse]>;

/** Returns the names that one side lists, and that the other has passed. */
function surplus(difference: Difference, side: Side): string[] {
  const pageOf = (of: Side): { names: string[]; isTruncated: boolean } => {
    const facts = factsOf(difference.answers[of], difference);
    const names = ['Contents.Key', 'Version.Key', 'DeleteMarker.Key', 'CommonPrefixes.Prefix'].flatMap(
      (path) => facts.get(`xml:${path}`)?.split('\n') ?? [],
    );
    return { names, isTruncated: facts.get('xml:IsTruncated') === 'true' };
  };
  const other = pageOf(side === 'minio' ? 's3d' : 'minio');
  return pageOf(side).names.filter(
    (name) => !other.names.includes(name) && !(other.isTruncated && other.names.every((last) => last < name)),
  );
}

function isListing({ step, aspect }: Difference): boolean {
  return step.operation.startsWith('ListObject') && aspect.startsWith('xml:');
}

function explains([side, excuse]: [Side, Excuse], difference: Difference): boolean {
  if (!isListing(difference)) return false;
  const all = Object.values<[Side, Excuse]>(excuses);
  if (!all.every(([of, fits]) => surplus(difference, of).every((name) => fits(name, difference))))
    return false;
  if (surplus(difference, side).length > 0) return true;
  // The name can be the first of the next page.
  const next = keysOf(difference).map((key) => key.slice(0, key.lastIndexOf('/') + 1));
  return (
    /IsTruncated|Next/.test(difference.aspect) &&
    difference.answers[side].body.includes('<IsTruncated>true') &&
    next.some((name) => excuse(name, difference))
  );
}

export const listings: Predicates = {
  pageFields: ({ aspect, minio, s3d, answers, step }) =>
    (/^xml:Next(?:Key)?Marker$/.test(aspect) && minio.startsWith(`${s3d}[minio_cache`)) ||
    (aspect === 'xml:NextVersionIdMarker' &&
      (/^(?:null)?$/.test(minio) || s3d.startsWith('at-') || step.query['delimiter'] === '.')) ||
    (/^xml:(?:MaxKeys|MaxUploads|ObjectParts\.MaxParts)$/.test(aspect) &&
      Number(minio) > 1000 &&
      s3d === '1000') ||
    (aspect === 'xml:Prefix' && step.operation === 'ListObjects' && 'encoding-type' in step.query) ||
    (aspect === 'xml:NextPartNumberMarker' && answers.s3d.body.includes('<IsTruncated>false')),
  deletedFolders: (difference) => explains(excuses.deletedFolders, difference),
  keysBelowObjects: (difference) => explains(excuses.keysBelowObjects, difference),
  listingShortcuts: (difference) => {
    const { prefix = '', delimiter = '', ...query } = difference.step.query;
    const marker = query['marker'] ?? query['key-marker'] ?? query['start-after'] ?? '';
    return (
      isListing(difference) &&
      ((query['max-keys'] === '1' && keysOf(difference).includes(prefix)) ||
        (delimiter === '.' && 'max-keys' in query) ||
        (delimiter !== '' && marker.includes(delimiter, prefix.length)))
    );
  },
  uploadListings: ({ step, aspect }) =>
    step.operation === 'ListMultipartUploads' &&
    /^xml:(?:Upload\.|CommonPrefixes|Next|IsTruncated|EncodingType)/.test(aspect),
};
