import { invalidArgument } from '../../errors.ts';
import { given } from '../../../base/given.ts';
import type { ObjectPage } from '../../../backend/backend.ts';
import { controlsAccess } from '../../authorization.ts';
import type { Call } from '../../exchange.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import {
  commonPrefixes,
  contentsElement,
  continuationToken,
  nameEncoding,
  readContinuationToken,
  refusePosition,
} from '../../request/listing.ts';
import { optional, pageSize } from '../../request/parameters.ts';
import { listingAccess, tagFilterHeaders } from '../../request/tag_filter.ts';
import { element, root } from '../../xml/write.ts';
import { askedDetails, metadataElements } from '../../request/listed_metadata.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html */
export const listObjectsV2: Operation = {
  name: 'ListObjectsV2',
  async handle(call) {
    const { query } = call;
    const type = query.get('list-type') ?? '';
    if (type !== '2') throw invalidArgument('list-type', type, 'Invalid List Type specified in Request');
    refusePosition(query, 'marker', 'Marker unsupported with REST.GET.BUCKET in list-type=2');
    const encoding = nameEncoding(query);
    const prefix = query.get('prefix') ?? '';
    const delimiter = optional(query, 'delimiter');
    const token = query.get('continuation-token');
    const startAfter = query.get('start-after');
    const maxKeys = pageSize(query, 'max-keys');
    const page = await askedPage(call);
    const truncated = maxKeys > 0 && page.next !== undefined;
    const withOwner = query.get('fetch-owner')?.toLowerCase() === 'true';
    const body = root(
      'ListBucketResult',
      element('Name', call.bucket),
      encoding.name('Prefix', prefix),
      element('ContinuationToken', token),
      element('NextContinuationToken', truncated ? continuationToken(page.next) : undefined),
      encoding.name('StartAfter', startAfter),
      element('KeyCount', page.objects.length + page.prefixes.length),
      element('MaxKeys', maxKeys),
      encoding.name('Delimiter', delimiter),
      element('EncodingType', encoding.type),
      element('IsTruncated', truncated),
      ...page.objects.map((object) =>
        contentsElement(object, { encoding, withOwner, metadata: metadataElements(call, object) }),
      ),
      commonPrefixes(page.prefixes, encoding),
    );
    return xmlReply(body, { headers: tagFilterHeaders(call) });
  },
};

/** Returns the page that a ListObjectsV2 asks for, if the caller may list it. */
export function askedPage(call: Call): Promise<ObjectPage> {
  const { query } = call;
  const prefix = query.get('prefix') ?? '';
  const token = optional(query, 'continuation-token');
  const startAfter = token === undefined ? optional(query, 'start-after') : readContinuationToken(token);
  return call.services.backend.listObjects({
    bucket: call.bucket,
    prefix,
    maxKeys: pageSize(query, 'max-keys'),
    ...listingAccess(call, prefix),
    ...askedDetails(call),
    controlsAccess: controlsAccess(call),
    signal: call.signal,
    ...given({ delimiter: optional(query, 'delimiter'), startAfter }),
  });
}
