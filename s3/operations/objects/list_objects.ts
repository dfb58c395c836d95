import { given } from '../../../base/given.ts';
import { controlsAccess } from '../../authorization.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { commonPrefixes, contentsElement, nameEncoding, refusePosition } from '../../request/listing.ts';
import { optional, pageSize } from '../../request/parameters.ts';
import { listingAccess, tagFilterHeaders } from '../../request/tag_filter.ts';
import { element, root } from '../../xml/write.ts';
import { askedDetails, metadataElements } from '../../request/listed_metadata.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjects.html */
export const listObjects: Operation = {
  name: 'ListObjects',
  async handle(call) {
    const { query } = call;
    for (const name of ['continuation-token', 'start-after'])
      refusePosition(query, name, `${name} only supported in REST.GET.BUCKET with list-type=2`);
    const encoding = nameEncoding(query);
    const prefix = query.get('prefix') ?? '';
    const delimiter = optional(query, 'delimiter');
    const marker = query.get('marker') ?? '';
    const maxKeys = pageSize(query, 'max-keys');
    const page = await call.services.backend.listObjects({
      bucket: call.bucket,
      prefix,
      maxKeys,
      ...listingAccess(call, prefix),
      ...askedDetails(call),
      controlsAccess: controlsAccess(call),
      signal: call.signal,
      ...given({ delimiter, startAfter: positionOf(marker, { prefix, delimiter }) }),
    });
    const truncated = maxKeys > 0 && page.next !== undefined;
    const body = root(
      'ListBucketResult',
      element('Name', call.bucket),
      // The prefix is never encoded, because clients of this older listing don't decode it.
      element('Prefix', prefix),
      encoding.name('Marker', marker),
      // S3 returns NextMarker only with a delimiter. Without one, clients continue after the last key.
      truncated && (delimiter !== undefined || call.services.dialect().answerFields)
        ? encoding.name('NextMarker', page.next)
        : '',
      element('MaxKeys', maxKeys),
      encoding.name('Delimiter', delimiter),
      element('EncodingType', encoding.type),
      element('IsTruncated', truncated),
      ...page.objects.map((object) =>
        contentsElement(object, { encoding, withOwner: true, metadata: metadataElements(call, object) }),
      ),
      commonPrefixes(page.prefixes, encoding),
    );
    return xmlReply(body, { headers: tagFilterHeaders(call) });
  },
};

/**
 * Returns the name after which the page starts. A marker inside a common prefix stands for the whole prefix, which an
 * earlier page has listed. Only this older listing works so.
 */
function positionOf(
  marker: string,
  listing: { readonly prefix: string; readonly delimiter: string | undefined },
): string | undefined {
  const { prefix, delimiter } = listing;
  if (marker === '') return undefined;
  if (delimiter === undefined || !marker.startsWith(prefix)) return marker;
  const at = marker.indexOf(delimiter, prefix.length);
  return at < 0 ? marker : marker.slice(0, at + delimiter.length);
}
