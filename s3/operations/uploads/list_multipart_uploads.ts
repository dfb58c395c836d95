import { given } from '../../../base/given.ts';
import type { UploadPage } from '../../../backend/backend.ts';
import { authorize } from '../../authorization.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { commonPrefixes, nameEncoding, ownerElement } from '../../request/listing.ts';
import { optional, pageSize } from '../../request/parameters.ts';
import { refuseTagFilter } from '../../request/tag_filter.ts';
import { element, isoTime, parent, root } from '../../xml/write.ts';

const nobody = { id: '', displayName: '' };

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListMultipartUploads.html */
export const listMultipartUploads: Operation = {
  name: 'ListMultipartUploads',
  async handle(call) {
    refuseTagFilter(call);
    const { query } = call;
    const encoding = nameEncoding(query);
    const prefix = query.get('prefix') ?? '';
    const delimiter = optional(query, 'delimiter');
    const keyMarker = query.get('key-marker') ?? '';
    // S3 ignores `upload-id-marker` without `key-marker`.
    const uploadIdMarker = keyMarker === '' ? '' : (query.get('upload-id-marker') ?? '');
    const maxUploads = pageSize(query, 'max-uploads');
    const isBare = call.services.dialect().bareUploadListings;
    const isAtStart = keyMarker === '' || (isBare && keyMarker === prefix && uploadIdMarker === '');
    const page = await call.services.backend.listMultipartUploads({
      bucket: call.bucket,
      prefix,
      maxUploads,
      authorize: authorize(call, 's3:ListBucketMultipartUploads'),
      signal: call.signal,
      ...given({
        delimiter,
        keyMarker: isAtStart ? undefined : keyMarker,
        uploadIdMarker: uploadIdMarker === '' ? undefined : uploadIdMarker,
      }),
    });
    const truncated = maxUploads > 0 && page.nextKeyMarker !== undefined;
    const next = isBare && !truncated ? { key: '', uploadId: '' } : endOf(page);
    const body = root(
      'ListMultipartUploadsResult',
      element('Bucket', call.bucket),
      encoding.name('KeyMarker', keyMarker),
      element('UploadIdMarker', uploadIdMarker),
      encoding.name('NextKeyMarker', next.key),
      element('NextUploadIdMarker', next.uploadId),
      encoding.name('Prefix', prefix),
      encoding.name('Delimiter', delimiter),
      element('EncodingType', encoding.type),
      element('MaxUploads', maxUploads),
      element('IsTruncated', truncated),
      ...page.uploads.map((upload) =>
        parent(
          'Upload',
          encoding.name('Key', upload.key),
          element('UploadId', upload.uploadId),
          ownerElement('Initiator', isBare ? nobody : upload.initiator),
          ownerElement('Owner', isBare ? nobody : upload.owner),
          element('StorageClass', isBare ? '' : upload.storageClass),
          element('Initiated', isoTime(upload.initiatedMs)),
        ),
      ),
      commonPrefixes(page.prefixes, encoding),
    );
    return xmlReply(body);
  },
};

/**
 * Returns the position at which a page ends. S3 tells it on the last page too, unlike in other listings, so that a client
 * can look later for uploads that began since.
 */
function endOf(page: UploadPage): { readonly key?: string; readonly uploadId?: string } {
  if (page.nextKeyMarker !== undefined) {
    return { key: page.nextKeyMarker, ...given({ uploadId: page.nextUploadIdMarker }) };
  }
  const upload = page.uploads.at(-1);
  const prefix = page.prefixes.at(-1);
  if (upload === undefined) return given({ key: prefix });
  const isPrefixLast =
    prefix !== undefined && Buffer.compare(Buffer.from(prefix), Buffer.from(upload.key)) > 0;
  return isPrefixLast ? { key: prefix } : { key: upload.key, uploadId: upload.uploadId };
}
