/**
 * S3 Control's calls for the tags of a bucket, which Terraform's provider uses. They need the permissions of S3's own
 * calls for tags, so that a policy which denies those can't be evaded here.
 */
import type { Bucket } from '../../../backend/backend.ts';
import { S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply, xmlReply, type Reply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { bucketRequest } from '../../request/bucket_request.ts';
import { checkedTags, maxBucketTags, readTagSet, tagElements } from '../../request/tags.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import { parent } from '../../xml/write.ts';

const maxBytes = 256 * 1024;
const writeAction = 's3:PutBucketTagging';

type TagPairs = readonly (readonly [string, string])[];

const listTagsForResource: Operation = {
  name: 'ListTagsForResource',
  async handle(call) {
    const bucket = await call.services.backend.headBucket(bucketRequest(call, 's3:GetBucketTagging'));
    return xmlReply(parent('ListTagsForResourceResult', parent('Tags', ...tagElements(tagsOf(bucket)))));
  },
};

const tagResource: Operation = {
  name: 'TagResource',
  async handle(call) {
    // Checks the permission first, so that no body of a caller without it is read.
    await call.services.backend.headBucket(bucketRequest(call, writeAction));
    const [set, ...others] = readDocument(await readXmlBody(call, { maxBytes }), 'TagResourceRequest').all(
      'Tags',
    );
    if (set === undefined || others.length > 0) throw new S3Error('MalformedXML');
    const added = readTagSet(set, { maxTags: maxBucketTags });
    return changeTags(call, (tags) => [...tags.filter(([key]) => !added.has(key)), ...added]);
  },
};

const untagResource: Operation = {
  name: 'UntagResource',
  handle(call) {
    const removed = new Set(call.query.all('tagKeys'));
    return changeTags(call, (tags) => tags.filter(([key]) => !removed.has(key)));
  },
};

/** The operations by their HTTP method. */
export const controlOperations: ReadonlyMap<string, Operation> = new Map([
  ['GET', listTagsForResource],
  ['POST', tagResource],
  ['DELETE', untagResource],
]);

function tagsOf(bucket: Bucket): TagPairs {
  return JSON.parse(bucket.settings.get('tagging') ?? '[]') as TagPairs;
}

async function changeTags(call: Call, edit: (tags: TagPairs) => TagPairs): Promise<Reply> {
  await call.services.backend.updateBucketSettings({
    ...bucketRequest(call, writeAction),
    change: (bucket) => {
      const tags = checkedTags(edit(tagsOf(bucket)), maxBucketTags);
      return { tagging: tags.size === 0 ? undefined : JSON.stringify([...tags]) };
    },
  });
  return emptyReply(204);
}
