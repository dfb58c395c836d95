import { escapeXml } from '../../base/text/escape_xml.ts';
import { rememberLast } from '../../base/remember_last.ts';

export const xmlDeclaration = '<?xml version="1.0" encoding="UTF-8"?>\n';

/** S3's namespace, set on the root element of every answer except errors. */
const namespace = 'http://s3.amazonaws.com/doc/2006-03-01/';

/** Returns `<name>value</name>`, or nothing if the value is undefined. */
export function element(name: string, value: string | number | boolean | undefined): string {
  if (value === undefined) return '';
  return `<${name}>${typeof value === 'string' ? escapeXml(value) : String(value)}</${name}>`;
}

/** Returns an element around children that are already XML. */
export function parent(name: string, ...children: readonly string[]): string {
  return `<${name}>${children.join('')}</${name}>`;
}

/** Returns the root element of an answer. */
export function root(name: string, ...children: readonly string[]): string {
  return `<${name} xmlns="${namespace}">${children.join('')}</${name}>`;
}

/**
 * Formats a time as in `2026-11-21T11:49:12.000Z`. Like S3, rounds down to whole seconds, so it equals Last-Modified.
 */
export function isoTime(timeMs: number): string {
  return isoSecond(Math.floor(timeMs / 1000));
}

const isoSecond = rememberLast((second: number) => new Date(second * 1000).toISOString());
