import { s3Arn } from '../../../auth/policy/own_rights.ts';
import type { Bucket, Backend } from '../../../backend/backend.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import { given } from '../../../base/given.ts';
import { hasOwnRight, isPermitted, signedOwner } from '../../authorization.ts';
import type { Call } from '../../exchange.ts';
import { Query } from '../../http/query.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { continuationToken, ownerElement, readContinuationToken } from '../../request/listing.ts';
import { optional } from '../../request/parameters.ts';
import { element, isoTime, parent, root } from '../../xml/write.ts';

const maxBuckets = 10_000;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListBuckets.html */
export const listBuckets: Operation = {
  name: 'ListBuckets',
  async handle(call) {
    const owner = signedOwner(call);
    const seesAll = hasOwnRight(call, 's3:ListAllMyBuckets', s3Arn('*'));
    if (!seesAll && !call.services.dialect().filteredBuckets) throw new S3Error('AccessDenied');
    const prefix = optional(call.query, 'prefix');
    const token = optional(call.query, 'continuation-token');
    const request = {
      owner,
      maxBuckets: askedBuckets(optional(call.query, 'max-buckets')),
      ...given({ prefix, startAfter: token === undefined ? undefined : readContinuationToken(token) }),
    };
    const page = await (seesAll ? call.services.backend.listBuckets(request) : usableBuckets(call, request));
    const region = optional(call.query, 'bucket-region');
    const buckets = page.buckets.filter((bucket) => region === undefined || bucket.region === region);
    const body = root(
      'ListAllMyBucketsResult',
      ownerElement('Owner', owner),
      parent(
        'Buckets',
        ...buckets.map((bucket) =>
          parent(
            'Bucket',
            element('Name', bucket.name),
            element('CreationDate', isoTime(bucket.createdMs)),
            element('BucketRegion', bucket.region),
          ),
        ),
      ),
      element('ContinuationToken', page.next === undefined ? undefined : continuationToken(page.next)),
      element('Prefix', prefix),
    );
    return xmlReply(body);
  },
};

const topFolder = Query.parse('prefix=&delimiter=%2F');

/** Returns a page of the buckets that the caller may list or locate. Its marker names no other bucket. */
async function usableBuckets(
  call: Call,
  request: Parameters<Backend['listBuckets']>[0],
): ReturnType<Backend['listBuckets']> {
  const buckets: Bucket[] = [];
  let { startAfter } = request;
  do {
    const page = await call.services.backend.listBuckets({
      ...request,
      maxBuckets: 100,
      ...given({ startAfter }),
    });
    const asked = { ...call, query: topFolder };
    for (const listed of page.buckets) {
      const bucket = { ...listed, public: false, settings: new Map() };
      if (!['s3:ListBucket', 's3:GetBucketLocation'].some((action) => isPermitted(asked, action, [bucket])))
        continue;
      if (buckets.length === request.maxBuckets) return { buckets, ...given({ next: buckets.at(-1)?.name }) };
      buckets.push(bucket);
    }
    startAfter = page.next;
  } while (startAfter !== undefined);
  if (buckets.length === 0) throw new S3Error('AccessDenied');
  return { buckets };
}

function askedBuckets(text: string | undefined): number {
  if (text === undefined) return maxBuckets;
  const value = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (value < 1 || value > maxBuckets) {
    throw invalidArgument('max-buckets', text, `max-buckets must be an integer between 1 and ${maxBuckets}`);
  }
  return value;
}
