/** S3 Control's calls for the tags of a bucket, which Terraform's provider uses. */
import type { Authorize, Bucket } from '../../../backend/backend.ts';
import { authorizeSomeTags, authorizeTags } from '../../access/bucket_tags.ts';
import { S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply, xmlReply, type Reply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { checkedTags, maxBucketTags, readTagSet, tagElements } from '../../request/tags.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import { parent } from '../../xml/write.ts';

const maxBytes = 256 * 1024;

type TagPairs = readonly (readonly [string, string])[];

const listTagsForResource: Operation = {
  name: 'ListTagsForResource',
  async handle(call) {
    const bucket = await readBucket(call, authorizeTags(call, 's3:ListTagsForResource'));
    return xmlReply(parent('ListTagsForResourceResult', parent('Tags', ...tagElements(tagsOf(bucket)))));
  },
};

const tagResource: Operation = {
  name: 'TagResource',
  async handle(call) {
    // Checks the permission first, so that no body of a caller without it is read.
    await readBucket(call, authorizeSomeTags(call));
    const [set, ...others] = readDocument(await readXmlBody(call, { maxBytes }), 'TagResourceRequest').all(
      'Tags',
    );
    if (set === undefined || others.length > 0) throw new S3Error('MalformedXML');
    const added = readTagSet(set, { maxTags: maxBucketTags });
    const check = authorizeTags(call, 's3:TagResource', { requestTags: added });
    return changeTags(call, check, (tags) => [...tags.filter(([key]) => !added.has(key)), ...added]);
  },
};

const untagResource: Operation = {
  name: 'UntagResource',
  handle(call) {
    const removed = new Set(call.query.all('tagKeys'));
    const check = authorizeTags(call, 's3:UntagResource', { removedTagKeys: [...removed] });
    return changeTags(call, check, (tags) => tags.filter(([key]) => !removed.has(key)));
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

function readBucket({ services, bucket, signal }: Call, authorize: Authorize): Promise<Bucket> {
  return services.backend.headBucket({ bucket, signal, authorize });
}

async function changeTags(
  call: Call,
  authorize: Authorize,
  edit: (tags: TagPairs) => TagPairs,
): Promise<Reply> {
  await call.services.backend.updateBucketSettings({
    bucket: call.bucket,
    signal: call.signal,
    authorize,
    change: (bucket) => {
      const tags = checkedTags(edit(tagsOf(bucket)), maxBucketTags);
      return { tagging: tags.size === 0 ? undefined : JSON.stringify([...tags]) };
    },
  });
  return emptyReply(204);
}
