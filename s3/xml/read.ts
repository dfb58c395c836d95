import { XMLParser, XMLValidator } from 'fast-xml-parser';
import { strictUtf8 } from '../../base/text/strict_utf8.ts';
import { maxXmlLength } from '../../base/parsing/limits.ts';
import { S3Error } from '../errors.ts';

/** A parsed element: its text, or its children by name. Repeated children are an array. */
type XmlNode = string | { readonly [name: string]: XmlNode | readonly XmlNode[] };

/** Maximum depth of a document. No S3 request needs more. */
const maxDepth = 16;
/**
 * Default limit for the number of tags in a document. The time to parse depends on it more than on the size: this many
 * take about 0.1 seconds. The longest configurations, with 1,000 lifecycle rules, have half as many.
 */
const defaultMaxTags = 40_000;

const parser = new XMLParser({
  ignoreAttributes: true,
  ignoreDeclaration: true,
  ignorePiTags: true,
  removeNSPrefix: true,
  parseTagValue: false,
  trimValues: false,
  processEntities: false,
  maxNestedTags: maxDepth,
});

const cdataStart = '<![CDATA[';
const cdataEnd = ']]>';
const reference = /&(?:#x([0-9A-Fa-f]{1,6})|#([0-9]{1,7})|(amp|lt|gt|quot|apos));/g;
const predefined: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/**
 * Parses a request's XML. Like S3, ignores namespaces. Document types and custom entities are refused, so a document
 * can't expand while it is parsed.
 * @param bytes the whole document; the caller has limited its size.
 * @param options.maxTags maximum number of tags; default: 40,000.
 * @param options.otherRoot a second name that the root may have.
 * @returns the root element.
 * @throws S3Error MalformedXML
 */
export function readXml(
  bytes: Uint8Array,
  rootName: string,
  {
    maxTags = defaultMaxTags,
    otherRoot = rootName,
  }: { readonly maxTags?: number; readonly otherRoot?: string | undefined } = {},
): XmlElement {
  const text = strictUtf8(bytes);
  if (text === undefined || /<!(?!--|\[CDATA\[)/.test(text)) throw new S3Error('MalformedXML');
  const source = boundedSource(text, maxTags);
  const document = parse(source);
  const names = Object.keys(document).filter((name) => name !== '#text');
  const top = document[rootName] ?? document[otherRoot];
  if (names.length !== 1 || top === undefined || Array.isArray(top)) throw new S3Error('MalformedXML');
  return new XmlElement(top as XmlNode);
}

/**
 * Returns the error for a document that breaks a rule of its operation.
 * @param why the rule, as the end of a sentence.
 */
export function malformedXml(why: string): S3Error {
  const { message } = new S3Error('MalformedXML');
  return new S3Error('MalformedXML', `${message}: ${why}`);
}

/** The elements from below the root to one element. `index` counts among the siblings of the same name. */
export type XmlPath = readonly { readonly name: string; readonly index: number }[];

/** A refusal that knows its element, so that a declaration can name the place of the mistake. */
export class ElementError extends S3Error {
  readonly path: XmlPath;

  constructor({ code, message, details }: S3Error, path: XmlPath) {
    super(code, message, details);
    this.path = path;
  }
}

/**
 * Returns a document without CDATA sections, if it is small enough to be parsed.
 * @throws S3Error MalformedXML
 */
export function boundedSource(text: string, maxTags: number): string {
  // Escaping can make a section five times as long.
  const source = text.length > maxXmlLength ? text : withoutCdata(text);
  if (source.length > maxXmlLength) throw malformedXml(`it has more than ${maxXmlLength} characters`);
  if (hasMoreTags(source, maxTags)) throw malformedXml(`it has more than ${maxTags} tags`);
  return source;
}

/**
 * Replaces CDATA sections by escaped text. The first section without an end stops the search: a regular expression would
 * look for that end again from every later beginning.
 */
function withoutCdata(text: string): string {
  const pieces: string[] = [];
  let at = 0;
  for (;;) {
    const start = text.indexOf(cdataStart, at);
    const end = start < 0 ? -1 : text.indexOf(cdataEnd, start + cdataStart.length);
    if (end < 0) break;
    const content = text.slice(start + cdataStart.length, end);
    pieces.push(
      text.slice(at, start),
      content.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;'),
    );
    at = end + cdataEnd.length;
  }
  return pieces.join('') + text.slice(at);
}

function hasMoreTags(source: string, maxTags: number): boolean {
  let tags = 0;
  for (let at = source.indexOf('<'); at >= 0; at = source.indexOf('<', at + 1)) {
    tags += 1;
    if (tags > maxTags) return true;
  }
  return false;
}

function parse(source: string): Record<string, XmlNode | readonly XmlNode[]> {
  try {
    // oxlint-disable-next-line typescript/no-deprecated -- its successor is a package of its own, which we don't have
    if (XMLValidator.validate(source) === true) {
      return parser.parse(source) as Record<string, XmlNode | readonly XmlNode[]>;
    }
  } catch (error) {
    // The parser throws plain errors for deep nesting and reserved names.
    if (!(error instanceof Error)) throw error;
  }
  throw new S3Error('MalformedXML');
}

/** Decodes character references. Any other `&` is malformed. */
export function decodeText(text: string): string {
  if (!text.includes('&')) return text;
  let references = 0;
  const decoded = text.replace(reference, (_, hex?: string, decimal?: string, name?: string) => {
    references += 1;
    if (name !== undefined) return predefined[name] ?? '';
    const code = hex !== undefined ? Number.parseInt(hex, 16) : Number(decimal);
    if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) throw new S3Error('MalformedXML');
    return String.fromCodePoint(code);
  });
  if (references !== text.split('&').length - 1) throw new S3Error('MalformedXML');
  return decoded;
}

/**
 * One element of a request, read according to the operation's schema. No S3 schema mixes text and elements, so text
 * where elements belong is refused. Otherwise a malformed condition could be overlooked, and its rule would apply to
 * more objects than intended.
 */
export class XmlElement {
  readonly #node: XmlNode;
  readonly #path: XmlPath;

  constructor(node: XmlNode, path: XmlPath = []) {
    this.#path = path;
    this.#node = node;
  }

  /**
   * Returns the text of the only child with this name, or undefined if there is none.
   * @throws S3Error MalformedXML if there are several, or if the child has children.
   */
  text(name: string): string | undefined {
    const child = this.#child(name);
    if (child === undefined) return undefined;
    if (Array.isArray(child)) throw new S3Error('MalformedXML');
    if (typeof child === 'string') return decodeText(child);
    throw new S3Error('MalformedXML');
  }

  /**
   * Like `text`, for a child that must exist.
   * @throws S3Error MalformedXML if it doesn't.
   */
  requiredText(name: string): string {
    const text = this.text(name);
    if (text === undefined) throw this.#mistake(name, 'is missing');
    return text;
  }

  /**
   * Like `requiredText`, for a child that has one of a few values. Blanks around it don't count.
   * @throws S3Error MalformedXML
   */
  choice<const Value extends string>(name: string, values: readonly Value[]): Value {
    const text = this.requiredText(name).trim();
    const chosen = values.find((value) => value === text);
    if (chosen === undefined) throw this.#mistake(name, `must be ${values.join(' or ')}`);
    return chosen;
  }

  /** Reads all children with this name. A refusal becomes an `ElementError` of its child. */
  each<T>(name: string, read: (child: XmlElement) => T): T[] {
    return this.all(name).map((child) => {
      try {
        return read(child);
      } catch (error) {
        const lacksPath = error instanceof S3Error && !(error instanceof ElementError);
        throw lacksPath ? new ElementError(error, child.#path) : error;
      }
    });
  }

  /**
   * Returns the texts of all children with this name, in order.
   * @throws S3Error MalformedXML if one of them has children.
   */
  texts(name: string): string[] {
    const child = this.#child(name);
    if (child === undefined) return [];
    return (Array.isArray(child) ? (child as readonly XmlNode[]) : [child as XmlNode]).map((node) => {
      if (typeof node !== 'string') throw new S3Error('MalformedXML');
      return decodeText(node);
    });
  }

  /** Returns all children with this name, in order. */
  all(name: string): XmlElement[] {
    const child = this.#child(name);
    if (child === undefined) return [];
    return (Array.isArray(child) ? (child as readonly XmlNode[]) : [child as XmlNode]).map(
      (node, index) => new XmlElement(node, [...this.#path, { name, index }]),
    );
  }

  /**
   * Names of the child elements.
   * @throws S3Error MalformedXML if there is text beside the elements or instead of them.
   */
  get names(): string[] {
    return Object.keys(this.#children()).filter((name) => name !== '#text');
  }

  /** Returns what is inside the element as XML, without the children of these names. */
  contentXml(...without: readonly string[]): string {
    if (typeof this.#node === 'string') return this.#node;
    return Object.entries(this.#node)
      .filter(([name]) => !without.includes(name))
      .flatMap(([name, children]) =>
        [children].flat().map((child) => {
          const content = new XmlElement(child).contentXml();
          return name === '#text' ? content : `<${name}>${content}</${name}>`;
        }),
      )
      .join('');
  }

  #mistake(name: string, problem: string): ElementError {
    return new ElementError(malformedXml(`${name} ${problem}`), [...this.#path, { name, index: 0 }]);
  }

  #child(name: string): XmlNode | readonly XmlNode[] | undefined {
    const children = this.#children();
    return Object.hasOwn(children, name) ? children[name] : undefined;
  }

  #children(): Exclude<XmlNode, string> {
    const node = this.#node;
    const text = typeof node === 'string' ? node : node['#text'];
    if (typeof text === 'string' && /[^ \t\r\n]/.test(text)) throw new S3Error('MalformedXML');
    return typeof node === 'string' ? {} : node;
  }
}
