/** Tags of objects. */
import type { Bucket, Version } from './bucket.ts';
import { document, empty, group, refuse, texts, type Call, type StandInAnswer } from './wire.ts';

export function answerTags(bucket: Bucket, { method, key, body }: Call, version: Version): StandInAnswer {
  if (method === 'GET') {
    const tags = version.tags.map(([Key, Value]) => group('Tag', { Key, Value }));
    return document('Tagging', `<TagSet>${tags.join('')}</TagSet>`);
  }
  if (method === 'DELETE' && version.tags.length === 0) return empty(204);
  const values = texts(body, 'Value');
  const tags = texts(body, 'Key').map((name, i) => [name, values[i] ?? ''] as const);
  const fileName = key.slice(key.lastIndexOf('/') + 1);
  const isMisplaced =
    bucket.has('tagsWrongFile') &&
    bucket.versioning !== undefined &&
    version.versionId === 'null' &&
    fileName !== key;
  if (!isMisplaced) version.tags = tags;
  else if (bucket.find(fileName, 'null') === undefined) return refuse('500 InternalError');
  else bucket.put(fileName, { ...version, tags }, 'null');
  return empty(method === 'PUT' ? 200 : 204);
}
