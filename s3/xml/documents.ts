import { malformedXml, readXml, type XmlElement } from './read.ts';

/** Child elements by name. A star marks those that may stand several times; all others may stand once. */
export interface Elements {
  readonly [name: string]: Elements | typeof text;
}

/** A kind of document, as in https://docs.aws.amazon.com/AmazonS3/latest/API/. */
export interface XmlDocument {
  readonly root: string;
  /** Some may be features that don't exist here: whoever reads the document refuses these by name. */
  readonly elements: Elements;
  /**
   * Root that released SDKs of AWS sent instead: the name of the type in their model, where it differs from that of the
   * element. Version 3.3 of the SDK for JavaScript does so.
   */
  readonly otherRoot?: string | undefined;
}

/** Content of an element without children. */
const text = 'text';

export const tags: Elements = { 'Tag*': { Key: text, Value: text } };
export const grants: Elements = {
  'Grant*': {
    Grantee: { Type: text, ID: text, DisplayName: text, EmailAddress: text, URI: text },
    Permission: text,
  },
};

/** Elements of the documents that clients send. A document that only a bucket setting has is in `s3/settings/`. */
const documents = {
  AccessControlPolicy: { Owner: { ID: text, DisplayName: text }, AccessControlList: grants },
  CompleteMultipartUpload: {
    'Part*': {
      PartNumber: text,
      ETag: text,
      ChecksumCRC32: text,
      ChecksumCRC32C: text,
      ChecksumCRC64NVME: text,
      ChecksumMD5: text,
      ChecksumSHA1: text,
      ChecksumSHA256: text,
      ChecksumSHA512: text,
      ChecksumXXHASH64: text,
      ChecksumXXHASH3: text,
      ChecksumXXHASH128: text,
    },
  },
  CreateBucketConfiguration: {
    LocationConstraint: text,
    Location: { Name: text, Type: text },
    Bucket: { DataRedundancy: text, Type: text },
    Tags: tags,
  },
  Delete: {
    'Object*': { Key: text, VersionId: text, ETag: text, LastModifiedTime: text, Size: text },
    Quiet: text,
  },
  LegalHold: { Status: text },
  Retention: {
    Mode: text,
    RetainUntilDate: text,
    EventHold: text,
    EventHoldDuration: { Days: text, Years: text },
  },
  TagResourceRequest: { Tags: tags },
  Tagging: { TagSet: tags },
} satisfies Record<string, Elements>;

const otherRoots: Partial<Record<keyof typeof documents, string>> = {
  CompleteMultipartUpload: 'CompletedMultipartUpload',
  LegalHold: 'ObjectLockLegalHold',
  Retention: 'ObjectLockRetention',
};

export function documentNamed(root: keyof typeof documents): XmlDocument {
  return { root, elements: documents[root], otherRoot: otherRoots[root] };
}

/**
 * Parses a request's document. An element that the document can't have, or has too often, is refused: if it were passed
 * over, the condition that keeps an object could be lost with it. Whether elements are missing is for the caller to
 * check, because S3 has several errors for that.
 * @param bytes the whole document; the caller has limited its size.
 * @param options.maxTags as for `readXml`
 * @returns the root element.
 * @throws S3Error MalformedXML that names the element
 */
export function readDocument(
  bytes: Uint8Array,
  kind: XmlDocument | keyof typeof documents,
  options: { readonly maxTags?: number } = {},
): XmlElement {
  const { root: name, elements, otherRoot } = typeof kind === 'string' ? documentNamed(kind) : kind;
  const document = readXml(bytes, name, { ...options, otherRoot });
  check(document, { name, elements });
  return document;
}

function check(element: XmlElement, expected: { readonly name: string; readonly elements: Elements }): void {
  const { elements } = expected;
  for (const name of element.names) {
    const isRepeatable = Object.hasOwn(elements, `${name}*`);
    const content =
      isRepeatable || Object.hasOwn(elements, name) ? elements[isRepeatable ? `${name}*` : name] : undefined;
    if (content === undefined) throw malformedXml(`${expected.name} has no element ${name.slice(0, 64)}`);
    const children = element.all(name);
    if (children.length > 1 && !isRepeatable)
      throw malformedXml(`${expected.name} has ${name} more than once`);
    if (content === text) continue;
    for (const child of children) check(child, { name, elements: content });
  }
}
