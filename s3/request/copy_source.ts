import { given } from '../../base/given.ts';
import type { Authorize, ObjectSource } from '../../backend/backend.ts';
import { refusedArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { splitCopySource } from '../access/copy_source_path.ts';
import { authorizeSource } from '../authorization.ts';
import { checkKey } from '../resource.ts';
import { sourceKey } from './encryption.ts';
import { readPreconditions } from './preconditions.ts';

/**
 * Parses `x-amz-copy-source`: `/bucket/key?versionId=id`, percent-encoded; the first slash is optional.
 * @throws S3Error InvalidArgument
 */
export function copySource(call: Call): ObjectSource {
  const text = call.headers.get('x-amz-copy-source') ?? '';
  const { bucket, key, versionId } = parseCopySource(text);
  const authorize: Authorize = authorizeSource(
    call,
    versionId === undefined ? 's3:GetObject' : 's3:GetObjectVersion',
    { key, versionId },
  );
  const { sourceConditions } = call.services.dialect();
  const read = readPreconditions(call.headers, {
    nowMs: sourceConditions ? Infinity : call.services.clock(),
    prefix: 'x-amz-copy-source-',
  });
  const preconditions = read && sourceConditions ? { ...read, mustAllHold: true } : read;
  const { rates } = call.access;
  return {
    bucket,
    key,
    authorize,
    ...given({ customerKey: sourceKey(call), versionId, preconditions }),
    ...(rates && { pace: (content) => rates.pace(content) }),
  };
}

/** @throws S3Error InvalidArgument */
export function parseCopySource(text: string): {
  bucket: string;
  key: string;
  versionId: string | undefined;
} {
  if (text.startsWith('arn:')) throw new S3Error('NotImplemented', '', { Header: 'x-amz-copy-source' });
  const { path, versionId } = splitCopySource(text);
  if (versionId === '') throw invalid('Version id cannot be the empty string');
  const slash = path.indexOf('/');
  const bucket = slash < 0 ? path : path.slice(0, slash);
  const key = slash < 0 ? '' : path.slice(slash + 1);
  if (bucket === '' || key === '')
    throw invalid('Copy Source must mention the source bucket and key: sourcebucket/sourcekey');
  checkKey(key);
  return { bucket, key, versionId };
}

function invalid(message: string): S3Error {
  return refusedArgument('x-amz-copy-source', message);
}
