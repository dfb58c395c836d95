import type { Tags } from '../../backend/backend.ts';
import { refusedArgument, S3Error } from '../errors.ts';
import type { RequestHeaders } from '../http/headers.ts';
import { decodeForm } from '../http/percent.ts';
import type { XmlElement } from '../xml/read.ts';
import { element, parent, root } from '../xml/write.ts';

/** Limits from https://docs.aws.amazon.com/AmazonS3/latest/userguide/tagging-managing.html */
export const maxObjectTags = 10;
export const maxBucketTags = 50;
const maxKeyLength = 128;
const maxValueLength = 256;
const allowed = /^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$/u;

/**
 * Parses a `<Tagging>` document.
 * @throws S3Error MalformedXML, InvalidTag
 */
export function readTagging(document: XmlElement, options: { readonly maxTags: number }): Tags {
  const [set, ...others] = document.all('TagSet');
  if (set === undefined || others.length > 0) throw new S3Error('MalformedXML');
  return readTagSet(set, options);
}

/**
 * Parses the `<Tag>` children of an element.
 * @throws S3Error MalformedXML, InvalidTag
 */
export function readTagSet(set: XmlElement, options: { readonly maxTags: number }): Tags {
  const tags = set.all('Tag').map((tag): [string, string] => {
    return [tag.requiredText('Key'), tag.requiredText('Value')];
  });
  return checkedTags(tags, options.maxTags);
}

/**
 * Parses the tags in a header such as `x-amz-tagging`, which has the format of a query string.
 * @returns undefined if the header is absent.
 * @throws S3Error InvalidArgument, InvalidTag
 */
export function taggingHeader(headers: RequestHeaders, header = 'x-amz-tagging'): Tags | undefined {
  const text = headers.get(header);
  if (text === undefined) return undefined;
  const tags = text
    .split('&')
    .filter((pair) => pair !== '')
    .map((pair): [string, string] => {
      const at = pair.indexOf('=');
      const [key, value] = at < 0 ? [pair, ''] : [pair.slice(0, at), pair.slice(at + 1)];
      return [decoded(key, header), decoded(value, header)];
    });
  return checkedTags(tags, maxObjectTags);
}

function decoded(text: string, header: string): string {
  try {
    return decodeForm(text);
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    throw refusedArgument(
      header,
      `The header '${header}' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.`,
    );
  }
}

/**
 * Checks tags against S3's limits and sorts them.
 * @throws S3Error InvalidTag
 */
export function checkedTags(pairs: readonly (readonly [string, string])[], maxTags: number): Tags {
  if (pairs.length > maxTags) throw invalidTag(`Tags cannot be greater than ${maxTags}`);
  for (const [key, value] of pairs) {
    if (key === '' || lengthOf(key) > maxKeyLength || !allowed.test(key) || key.startsWith('aws:')) {
      throw invalidTag('The TagKey you have provided is invalid', key);
    }
    if (lengthOf(value) > maxValueLength || !allowed.test(value)) {
      throw invalidTag('The TagValue you have provided is invalid', key);
    }
  }
  const sorted = pairs.toSorted(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  const tags = new Map(sorted);
  if (tags.size < pairs.length) throw invalidTag('Cannot provide multiple Tags with the same key');
  return tags;
}

/** Returns the length in Unicode characters. */
function lengthOf(text: string): number {
  return Array.from(text).length;
}

function invalidTag(message: string, key?: string): S3Error {
  return new S3Error('InvalidTag', message, key === undefined ? {} : { TagKey: key });
}

/** Returns the `<Tagging>` document. */
export function taggingXml(tags: Iterable<readonly [string, string]>): string {
  return root('Tagging', parent('TagSet', ...tagElements(tags)));
}

export function tagElements(tags: Iterable<readonly [string, string]>): string[] {
  return [...tags].map(([key, value]) => parent('Tag', element('Key', key), element('Value', value)));
}
