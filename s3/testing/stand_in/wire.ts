/** Requests and answers of a stand-in. It has its own XML and encoding, so that a mistake in s3d's can't cancel out. */
import { hash } from 'node:crypto';

export type Headers = Readonly<Record<string, string>>;

export interface StandInRequest {
  readonly method: string;
  /** Path and query, as they are sent. */
  readonly target: string;
  /** Names in lower case. */
  readonly headers: Headers;
  readonly body: Buffer;
}

export interface StandInAnswer {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: Buffer;
}

export interface Call extends StandInRequest {
  /** The key under which the store keeps the object. Empty for a call on the bucket. */
  readonly key: string;
  readonly query: URLSearchParams;
}

/** A status and an error code. Without a code, the answer has no body. */
export type Refusal = `${number}` | `${number} ${string}`;

export const noBytes = Buffer.alloc(0);

export function empty(status: number, headers: Headers = {}): StandInAnswer {
  return { status, headers, body: noBytes };
}

export function document(name: string, content: string, headers: Headers = {}): StandInAnswer {
  const body = Buffer.from(`<?xml version="1.0" encoding="UTF-8"?>\n<${name}>${content}</${name}>`);
  return { status: 200, headers: { 'content-type': 'application/xml', ...headers }, body };
}

export function refuse(refusal: Refusal, headers: Headers = {}): StandInAnswer {
  const code = refusal.slice(4);
  if (code === '') return empty(Number(refusal), headers);
  const answer = document('Error', fields({ Code: code, Message: code }), headers);
  return { ...answer, status: Number(refusal.slice(0, 3)) };
}

type Fields = Readonly<Record<string, string | number | boolean | undefined>>;

export function fields(values: Fields): string {
  let xml = '';
  for (const [name, value] of Object.entries(values)) {
    if (value !== undefined)
      xml += `<${name}>${String(value).replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</${name}>`;
  }
  return xml;
}

export function group(name: string, values: Fields): string {
  return `<${name}>${fields(values)}</${name}>`;
}

const entities: Headers = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

/** Returns the texts of all elements of this name, at any depth. */
export function texts(xml: Buffer | string, name: string): string[] {
  const pieces = String(xml).split(`<${name}>`).slice(1);
  return pieces.map((piece) =>
    piece
      .slice(0, piece.indexOf(`</${name}>`))
      .replace(
        /&#?(\w+);/g,
        (_, entity: string) => entities[entity] ?? String.fromCodePoint(Number(`0${entity}`)),
      ),
  );
}

/** Encodes a path as signatures require. */
export function encodePath(path: string): string {
  return encodeURIComponent(path)
    .replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll('%2F', '/');
}

export function etagOf(body: Buffer): string {
  return `"${hash('md5', body)}"`;
}

export function compareKeys(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
