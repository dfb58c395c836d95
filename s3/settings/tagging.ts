import { maxBucketTags, readTagging, taggingXml } from '../request/tags.ts';
import { documentNamed } from '../xml/documents.ts';
import { readXml } from '../xml/read.ts';
import { parent } from '../xml/write.ts';
import { documentSetting } from './operations.ts';
import { acceptedParts, partsOf, xmlOf, type XmlPart } from './parts.ts';
import type { MigrationSource } from './setting.ts';
import { checkTagsAsMinio } from '../dialect/refusals.ts';

export const tagging = documentSetting({
  name: 'tagging',
  subresource: 'tagging',
  get: ['GetBucketTagging', 's3:GetBucketTagging'],
  put: ['PutBucketTagging', 's3:PutBucketTagging'],
  delete: ['DeleteBucketTagging', 's3:PutBucketTagging'],
  read: (document, call) => {
    const tags = readTagging(document, { maxTags: maxBucketTags });
    checkTagsAsMinio(call, tags);
    return tags.size === 0 ? undefined : JSON.stringify([...tags]);
  },
  write: (text) => taggingXml(JSON.parse(text) as [string, string][]),
  absent: 'NoSuchTagSet',
  document: documentNamed('Tagging'),
  apply: {
    key: 'tags',
    prepare: (tags) => ({ TagSet: Object.entries(tags).map(([Key, Value]) => ({ Key, Value })) }),
    show: (text) => Object.fromEntries(JSON.parse(text) as [string, string][]),
  },
  migration: { protects: false, adapt: carriedTags },
  export: { leftOut: 'bucket tags', inUse: /<Tag>/ },
  pair: { protects: false },
});

async function carriedTags(text: string, source: MigrationSource): Promise<string> {
  const tags = readXml(Buffer.from(text), 'Tagging')
    .all('TagSet')
    .flatMap((set) => partsOf(set, 'Tag', 'tag'));
  const documentOf = (some: readonly XmlPart[]): string => parent('Tagging', parent('TagSet', xmlOf(some)));
  return documentOf(await acceptedParts(tags, documentOf, source));
}
