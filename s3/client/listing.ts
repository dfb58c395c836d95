import type { RemotePage, RemoteVersion } from '../../backend/remotes/remote.ts';
import { given } from '../../base/given.ts';
import { decodeForm } from '../http/percent.ts';
import { boundedSource, decodeText } from '../xml/read.ts';
import { unencodedMarker } from './listing_quirks.ts';

/** A page of 1,000 versions has about 25,000 tags. */
const maxTags = 400_000;

/** Name of an element, and the XML inside it. */
type Child = readonly [name: string, content: string];

/**
 * Parses the answer to ListObjects or ListObjectVersions. `readXml` would take several times as long, and lose the order
 * between versions and delete markers.
 * @throws Error unless the text is a whole listing, so that nothing else is taken for an empty bucket
 */
export function readListing(text: string): RemotePage {
  const [root] = childrenOf(boundedSource(text, maxTags).replace(/^\s*<\?xml[^>]*>/, ''));
  const children = childrenOf(root?.[1] ?? '');
  const page = new Fields(children);
  // Some stores ignore `encoding-type`. Decoding their keys would name objects that don't exist.
  const decode = page.text('EncodingType') === 'url' ? decodeForm : (key: string): string => key;
  const versions: RemoteVersion[] = [];
  const prefixes: string[] = [];
  for (const [name, content] of children) {
    if (name === 'CommonPrefixes') prefixes.push(decode(new Fields(childrenOf(content)).required('Prefix')));
    else if (name === 'Version' || name === 'DeleteMarker' || name === 'Contents')
      versions.push(readEntry([name, content], decode));
  }
  if (page.required('IsTruncated') !== 'true') return { versions, prefixes };
  const marker = page.text('NextKeyMarker') ?? page.text('NextMarker');
  // Without a delimiter, ListObjects names no marker.
  const lastKey = root?.[0] === 'ListBucketResult' ? versions.at(-1)?.key : undefined;
  const keyMarker =
    marker === undefined ? lastKey : (unencodedMarker(marker, { versions, prefixes }) ?? decode(marker));
  if (keyMarker === undefined) throw new Error('a truncated listing has no marker');
  const next = { keyMarker, ...given({ versionIdMarker: page.text('NextVersionIdMarker') }) };
  return { versions, prefixes, next };
}

export function unquoted(etag: string): string {
  return etag.replaceAll('"', '');
}

function readEntry([name, content]: Child, decode: (key: string) => string): RemoteVersion {
  const entry = new Fields(childrenOf(content));
  const deleteMarker = name === 'DeleteMarker';
  const key = decode(entry.required('Key'));
  const mtimeMs = Date.parse(entry.required('LastModified'));
  const sizeBytes = deleteMarker ? 0 : Number(entry.required('Size'));
  if (Number.isNaN(mtimeMs) || !Number.isSafeInteger(sizeBytes) || sizeBytes < 0)
    throw new Error(`${JSON.stringify(key)} is listed with an invalid time or size`);
  return {
    key,
    versionId: entry.text('VersionId') ?? 'null',
    mtimeMs,
    isLatest: name === 'Contents' || entry.text('IsLatest') === 'true',
    deleteMarker,
    etag: deleteMarker ? '' : unquoted(entry.text('ETag') ?? ''),
    sizeBytes,
    storageClass: entry.text('StorageClass') ?? 'STANDARD',
  };
}

/** Splits XML into its top elements. No element of a listing contains another of the same name. */
function childrenOf(xml: string): Child[] {
  const children: Child[] = [];
  const startTag = /<(\w+)(?:[\s/][^<>]*)?>/y;
  for (let at = xml.indexOf('<'); at >= 0; at = xml.indexOf('<', at)) {
    startTag.lastIndex = at;
    const name = startTag.exec(xml)?.[1];
    if (name === undefined) throw new Error('it is no listing');
    at = startTag.lastIndex;
    if (xml[at - 2] === '/') continue;
    const end = xml.indexOf(`</${name}>`, at);
    if (end < 0) throw new Error(`<${name}> has no end`);
    children.push([name, xml.slice(at, end)]);
    at = end + 1;
  }
  return children;
}

/** The texts of an element's children. An empty one counts as absent. */
class Fields {
  readonly #children: readonly Child[];

  constructor(children: readonly Child[]) {
    this.#children = children;
  }

  text(name: string): string | undefined {
    const content = this.#children.find((child) => child[0] === name)?.[1] ?? '';
    return content === '' ? undefined : decodeText(content);
  }

  required(name: string): string {
    const text = this.text(name);
    if (text === undefined) throw new Error(`<${name}> is missing`);
    return text;
  }
}
