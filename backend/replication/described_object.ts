import { checksumAlgorithms } from '../content/checksums/checksums.ts';
import type { ObjectEncryption, ObjectLock, Owner, Retention, Tags } from '../requests/buckets.ts';
import type {
  Checksum,
  ObjectHead,
  ObjectMetadata,
  ObjectPart,
  SystemMetadata,
} from '../requests/objects.ts';
import {
  arrayOf,
  boolean,
  converted,
  integer,
  mapOf,
  oneOf,
  optional,
  text,
  type Field,
} from '../state/fields.ts';

/** Metadata of a version at the other site, with all its parts. A site needs it to answer a read of that version. */
export type DescribedObject = Pick<
  ObjectHead,
  'sizeBytes' | 'etag' | 'lastModifiedMs' | 'metadata' | 'checksum' | 'encryption' | 'tags' | 'lock' | 'parts'
> & {
  /** What only the other site of a pair learns, and its replica will have. */
  readonly original?: { readonly owner: Owner; readonly acl?: string; readonly storageClass?: string };
};

const checksum = mapOf<Checksum>({
  algorithm: oneOf(checksumAlgorithms),
  type: oneOf(['FULL_OBJECT', 'COMPOSITE']),
  value: text,
});

const pairs: Field<Tags> = converted(arrayOf(mapOf({ name: text, value: text })), {
  read: (list): Tags => new Map(list.map(({ name, value }) => [name, value])),
  write: (map) => [...map].map(([name, value]) => ({ name, value })),
});

const metadata = mapOf<ObjectMetadata>({
  system: mapOf<SystemMetadata>({
    contentType: optional(text),
    cacheControl: optional(text),
    contentDisposition: optional(text),
    contentEncoding: optional(text),
    contentLanguage: optional(text),
    expires: optional(text),
    websiteRedirectLocation: optional(text),
  }),
  user: converted(pairs, {
    read: (map): ObjectMetadata['user'] => Object.fromEntries(map),
    write: (user) => new Map(Object.entries(user)),
  }),
});

const encryption = converted(
  mapOf<{ type: ObjectEncryption['type']; keyId?: string; bucketKey?: boolean }>({
    type: oneOf(['AES256', 'aws:kms', 'customer']),
    keyId: optional(text),
    bucketKey: optional(boolean),
  }),
  {
    read: ({ type, keyId = '', bucketKey = false }): ObjectEncryption =>
      type === 'aws:kms' ? { type, keyId, bucketKey } : { type },
    write: (value) => value,
  },
);

/** The form of a `DescribedObject` in JSON. */
export const describedObject = mapOf<DescribedObject>({
  sizeBytes: integer,
  etag: text,
  lastModifiedMs: integer,
  metadata,
  checksum: optional(checksum),
  encryption: optional(encryption),
  tags: optional(pairs),
  lock: optional(
    mapOf<ObjectLock>({
      retention: optional(mapOf<Retention>({ mode: oneOf(['GOVERNANCE', 'COMPLIANCE']), untilMs: integer })),
      legalHold: optional(boolean),
    }),
  ),
  original: optional(
    mapOf<NonNullable<DescribedObject['original']>>({
      owner: mapOf({ id: text, displayName: text }),
      acl: optional(text),
      storageClass: optional(text),
    }),
  ),
  parts: optional(
    arrayOf(mapOf<ObjectPart>({ partNumber: integer, sizeBytes: integer, checksum: optional(checksum) })),
  ),
});
