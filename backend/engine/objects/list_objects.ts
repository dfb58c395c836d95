import { given } from '../../../base/given.ts';
import type { ListObjectsRequest, ObjectPage, TagFilter } from '../../backend.ts';
import { refuse, type EngineContext } from '../context.ts';
import { checkListingText } from '../object_keys.ts';
import { currentKey, keyOfCurrent } from '../rows/row_keys.ts';
import { decodeVersion } from '../rows/version_row.ts';
import { readBucket, readWithBucket, scanListing } from '../read_bucket.ts';
import { findTagged } from './find_tagged.ts';
import { summaryOf, withDetails } from './summaries.ts';

/**
 * Returns one page of objects. The scan skips keys under a common prefix, so the cost depends only on the page size.
 */
export async function listObjects(context: EngineContext, request: ListObjectsRequest): Promise<ObjectPage> {
  const { bucket, prefix, delimiter, startAfter, maxKeys } = request;
  checkListingText('prefix', prefix);
  checkListingText('delimiter', delimiter);
  checkListingText('marker', startAfter);
  if (maxKeys < 1) {
    await readBucket(context, request);
    return { objects: [], prefixes: [] };
  }
  if (request.tag !== undefined) return listTagged(context, { ...request, tag: request.tag });
  const { read, bucket: found } = await readWithBucket(context, request, {
    read: async (inBucket) => {
      const scan = {
        table: 'objects',
        prefix: currentKey(bucket, prefix),
        limit: maxKeys,
        ...(delimiter === undefined || delimiter === '' ? {} : { delimiter: Buffer.from(delimiter, 'utf8') }),
        ...(startAfter === undefined || startAfter === ''
          ? {}
          : { startAfter: currentKey(bucket, startAfter) }),
      } as const;
      const page = await scanListing(context, { ...request, scan, marker: startAfter }, inBucket);
      return { page, rows: page.items.map(({ key, value }) => ({ key, row: decodeVersion(value) })) };
    },
    bucketIds: ({ rows }) => rows.map(({ row }) => row.bucketId),
    isAnswer: true,
  });
  const entries = read.rows.map(({ key, row }) => summaryOf(keyOfCurrent(bucket, key), row));
  const next = read.page.next;
  return {
    objects:
      request.withDetails === true
        ? await withDetails(context, request, { bucket: found.row, entries, rows: read.rows })
        : entries,
    prefixes: read.page.prefixes.map((rowKey) => keyOfCurrent(bucket, rowKey)),
    ...(next === undefined ? {} : { next: keyOfCurrent(bucket, next) }),
  };
}

async function listTagged(
  context: EngineContext,
  request: ListObjectsRequest & { readonly tag: TagFilter },
): Promise<ObjectPage> {
  if (request.withDetails === true) refuse('NotImplemented', 'A listing by tag has no metadata.');
  const hits = await findTagged(context, {
    ...request,
    authorize: (bucket) => {
      request.authorize(bucket);
      if (bucket.settings.has('migration'))
        refuse(
          'InvalidBucketState',
          'Objects can be listed by tag when the migration of the bucket is finished.',
        );
    },
  });
  const shown = hits.slice(0, request.maxKeys);
  return {
    objects: shown.flatMap(({ name, row }) => (row === undefined ? [] : [summaryOf(name, row)])),
    prefixes: shown.filter(({ row }) => row === undefined).map(({ name }) => name),
    ...given({ next: hits.length > shown.length ? shown.at(-1)?.name : undefined }),
  };
}
