import { newObjectHeaders } from '../../../auth/policy/condition_keys.ts';
import type { Preconditions, RenameObjectRequest } from '../../../backend/backend.ts';
import { given } from '../../../base/given.ts';
import {
  authorize,
  authorizeAnyPart,
  authorizeConditional,
  authorizeSource,
  copyingObject,
} from '../../authorization.ts';
import { meantKey, sparingTwin } from '../../dialect/key_names.ts';
import { refusedArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { parseETags } from '../../http/headers.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { splitCopySource } from '../../access/copy_source_path.ts';
import { originOf } from '../../request/origin.ts';
import { httpDate } from '../../request/preconditions.ts';
import { checkKey } from '../../resource.ts';

const sourceHeader = 'x-amz-rename-source';
/** Headers that would change the object. A policy could take them for what the new object gets. */
const changing = /^x-amz-(?:meta-|tagging|object-lock|server-side-encryption|copy-source|if-match)/;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_RenameObject.html */
export const renameObject: Operation = {
  name: 'RenameObject',
  async handle(call) {
    const { backend } = call.services;
    if (backend.renameObject === undefined) throw new S3Error('NotImplemented');
    for (const name of call.headers.map.keys()) {
      if (changing.test(name) || newObjectHeaders.has(name))
        throw refusedArgument(name, `A rename changes only the key. Leave out ${name}.`);
    }
    const token = call.headers.get('x-amz-client-token');
    if (token !== undefined && !/^[!-~]{1,64}$/.test(token))
      throw refusedArgument(
        'x-amz-client-token',
        'The client token must have 1 to 64 visible ASCII characters.',
      );
    const preconditions = conditionsOf(call, '');
    const { key, otherReading } = sourceKey(call);
    const source = {
      key: await meantKey(call, { key }),
      ...given({ preconditions: conditionsOf(call, `${sourceHeader}-`) }),
    };
    const renaming = backend.renameObject({
      ...{ bucket: call.bucket, key: call.key, source, origin: originOf(call), signal: call.signal },
      ...given({ preconditions, token, otherReading }),
      authorizeBucket: authorizeAnyPart(call, 's3:PutObject'),
      authorize: await authorizeRename(call, { source, preconditions }),
    });
    await copyingObject(call, renaming);
    return emptyReply(200);
  },
};

/** Decides as for a read and a deletion of the source, and a write of the target with the source's tags and ACL. */
async function authorizeRename(
  call: Call,
  {
    source,
    preconditions,
  }: { readonly source: RenameObjectRequest['source']; readonly preconditions: Preconditions | undefined },
): Promise<RenameObjectRequest['authorize']> {
  const ifMatch = call.headers.get(`${sourceHeader}-if-match`);
  const ofSource = { key: source.key, versionId: undefined, ifMatch };
  const mayRead = authorizeSource(call, 's3:GetObject', { ...ofSource, ifMatch: undefined });
  const mayDelete = await sparingTwin(call, {
    ...source,
    authorize: authorize(call, 's3:DeleteObject', ofSource),
  });
  const needsRights = !call.services.dialect().plainWriteRights;
  return (bucket, { source: object, target }) => {
    const { tags: requestTags, acl } = object ?? {};
    const mayWrite = authorize(call, 's3:PutObject', { requestTags });
    authorizeConditional(call, mayWrite, { preconditions })(bucket, target);
    mayRead(bucket, object);
    mayDelete(bucket, object);
    if (needsRights && requestTags !== undefined) {
      authorize(call, 's3:GetObjectTagging', ofSource)(bucket, object);
      authorize(call, 's3:PutObjectTagging', { requestTags })(bucket, target);
    }
    if (object !== undefined && acl !== undefined)
      authorize(call, 's3:PutObjectAcl', { requestTags, isNew: true })(bucket, { ...object, key: call.key });
  };
}

/** SDKs send `bucket/key` or only the key, with or without a slash before it. */
function sourceKey({ headers, bucket }: Call): {
  readonly key: string;
  readonly otherReading: string | undefined;
} {
  const text = headers.get(sourceHeader) ?? '';
  const { path, versionId } = splitCopySource(text);
  const key = path.startsWith(`${bucket}/`) ? path.slice(bucket.length + 1) : path;
  if (key === '' || versionId !== undefined)
    throw refusedArgument(
      sourceHeader,
      'The source of a rename must be a key in the same bucket, without a version.',
    );
  checkKey(key);
  return { key, otherReading: key === path || text.startsWith('/') ? undefined : path };
}

/** Unlike those of a read, conditions that can't be understood are refused. */
function conditionsOf({ headers }: Call, prefix: string): Preconditions | undefined {
  const read = <T>(name: string, parse: (text: string) => T | undefined): T | undefined => {
    const text = headers.get(prefix + name);
    if (text === undefined) return undefined;
    const value = parse(text);
    if (value === undefined)
      throw refusedArgument(prefix + name, `The value of ${prefix}${name} can't be read.`);
    return value;
  };
  const etags = (text: string): string[] | undefined => [parseETags(text)].find((list) => list.length > 0);
  const conditions = given({
    ifMatch: read('if-match', etags),
    ifNoneMatch: read('if-none-match', etags),
    ifModifiedSinceMs: read('if-modified-since', httpDate),
    ifUnmodifiedSinceMs: read('if-unmodified-since', httpDate),
  });
  return Object.keys(conditions).length === 0 ? undefined : conditions;
}
