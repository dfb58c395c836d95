/**
 * XML documents as immutable trees. Forms change single elements of a tree, so they keep all others. The
 * browser's own parser can't be used: the Content-Security-Policy forbids DOMParser, and S3 writes references to control
 * characters, which XML 1.0 forbids. Attributes and comments mean nothing to the gateway, and are left out.
 */
import { escapeXml } from '../../base/text/escape_xml.ts';

/** An element. It has text or children, never both. */
export interface Xml {
  readonly name: string;
  readonly text: string;
  readonly children: readonly Xml[];
}

const maxDepth = 16;
const entities = new Map(Object.entries({ amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }));

export function element(name: string, content: string | readonly Xml[] = ''): Xml {
  return typeof content === 'string'
    ? { name, text: content, children: [] }
    : { name, text: '', children: content };
}

/** @throws Error that names the line of the first mistake */
export function parseXml(source: string): Xml {
  const token =
    /<\?[^>]*\?>|<!--.*?-->|<!\[CDATA\[(.*?)\]\]>|<(\/?)([\w.:-]+)(?:\s+[\w.:-]+\s*=\s*(?:"[^"<]*"|'[^'<]*'))*\s*(\/?)>|([^<]+)/sy;
  const top = { name: '', text: '', children: [] as Xml[] };
  const open = [top];
  let at = 0;
  const fail = (why: string): never => {
    throw new Error(`Line ${source.slice(0, at).split('\n').length}: ${why}.`);
  };
  const resolve = (_: string, name: string): string => {
    const code = /^#(?:x[\da-f]+|\d+);$/i.test(name) ? Number(name.slice(1, -1).replace('x', '0x')) : NaN;
    if (code <= 0x10ffff) return String.fromCodePoint(code);
    return (name.endsWith(';') ? entities.get(name.slice(0, -1)) : undefined) ?? fail('write & as &amp;');
  };
  for (; at < source.length; at = token.lastIndex) {
    const [, literal, slash, name, empty, text] = token.exec(source) ?? fail('this tag is not complete');
    (open.at(-1) ?? top).text += literal ?? text?.replace(/&(#?\w*;?)/g, resolve) ?? '';
    if (name === undefined) continue;
    if (slash === '' && open.push({ name, text: '', children: [] }) > maxDepth)
      fail('this is nested too deeply');
    if (slash === '' && empty === '') continue;
    const closed = open.pop() ?? top;
    if (closed.name !== name)
      fail(closed === top ? `</${name}> closes nothing` : `expected </${closed.name}>`);
    if (closed.children.length > 0 && closed.text.trim() !== '') fail(`<${name}> has both text and elements`);
    open
      .at(-1)
      ?.children.push(
        element(
          name.slice(name.indexOf(':') + 1),
          closed.children.length > 0 ? closed.children : closed.text,
        ),
      );
  }
  if (open.length > 1) fail(`expected </${open.at(-1)?.name ?? ''}>`);
  const [root, second] = top.children;
  return root === undefined || second !== undefined || top.text.trim() !== ''
    ? fail('expected one root element')
    : root;
}

export function formatXml({ name, text, children }: Xml, indent = ''): string {
  const content =
    children.length === 0
      ? escapeXml(text)
      : `\n${children.map((child) => formatXml(child, `${indent}  `)).join('\n')}\n${indent}`;
  return content === '' ? `${indent}<${name}/>` : `${indent}<${name}>${content}</${name}>`;
}

interface Elements {
  readonly [name: string]: string | undefined | Elements | Elements[];
}

/** Writes the body of a request. An array repeats its element, and undefined leaves it out. */
export function xmlOf(root: string, elements: Elements): string {
  const treeOf = (name: string, content: string | Elements): Xml =>
    element(
      name,
      typeof content === 'string'
        ? content
        : Object.entries(content).flatMap(([child, values]) =>
            [values ?? []].flat().map((value) => treeOf(child, value)),
          ),
    );
  return formatXml(treeOf(root, elements));
}

/** Returns the first element at a path such as `Rule/DefaultRetention/Mode`. The empty path is the element itself. */
export function find(parent: Xml | undefined, path: string): Xml | undefined {
  if (path === '') return parent;
  const [name, ...rest] = path.split('/');
  return find(
    parent?.children.find((child) => child.name === name),
    rest.join('/'),
  );
}

export function textAt(parent: Xml | undefined, path: string): string {
  return find(parent, path)?.text ?? '';
}

export function childrenOf(parent: Xml | undefined, ...names: readonly string[]): Xml[] {
  return parent?.children.filter(({ name }) => names.includes(name)) ?? [];
}

/** Replaces or removes the element at a path. Missing ancestors are added, and those that become empty are removed. */
export function withAt(parent: Xml, path: string, next: Xml | undefined): Xml {
  const [name = '', ...rest] = path.split('/');
  const index = parent.children.findIndex((child) => child.name === name);
  const inner =
    rest.length === 0 ? undefined : withAt(parent.children[index] ?? element(name), rest.join('/'), next);
  const child = inner === undefined ? next : inner.children.length === 0 ? undefined : inner;
  const added = child === undefined ? [] : [child];
  return element(
    parent.name,
    index < 0 ? [...parent.children, ...added] : parent.children.toSpliced(index, 1, ...added),
  );
}

/** Replaces all children that have one of the names, at the place of the first. */
export function withChildren(parent: Xml, names: readonly string[], next: readonly Xml[]): Xml {
  const first = parent.children.findIndex(({ name }) => names.includes(name));
  const others = parent.children.filter(({ name }) => !names.includes(name));
  return element(parent.name, others.toSpliced(first < 0 ? others.length : first, 0, ...next));
}
