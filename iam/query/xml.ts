import { escapeXml } from '../../base/text/escape_xml.ts';

/** An array becomes `<member>` elements and a map `<entry>` elements. A field that is undefined is left out. */
type Value = string | number | boolean | Date | Fields | readonly Value[] | ReadonlyMap<string, Value>;

export interface Fields {
  readonly [name: string]: Value | undefined;
}

/** Returns a whole XML document. */
export function xmlDocument(
  root: { readonly name: string; readonly namespace: string },
  fields: Fields,
): string {
  return `<${root.name} xmlns="${root.namespace}">${content(fields)}</${root.name}>\n`;
}

function content(value: Value): string {
  if (typeof value !== 'object') return escapeXml(String(value));
  if (value instanceof Date) return `${value.toISOString().slice(0, -'.000Z'.length)}Z`;
  if (isMap(value)) return [...value].map(([key, one]) => content({ entry: { key, value: one } })).join('');
  const children = isList(value) ? value.map((member) => ['member', member] as const) : Object.entries(value);
  return children
    .map(([name, child]) => (child === undefined ? '' : `<${name}>${content(child)}</${name}>`))
    .join('');
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value);
}

function isMap(value: Value): value is ReadonlyMap<string, Value> {
  return value instanceof Map;
}
