import type { Parameters } from '../query/parameters.ts';
import type { Fields } from '../query/xml.ts';
import { arnOf } from '../store/arns.ts';
import type { Entities, Kind } from '../store/entities.ts';
import type { IamCall } from './call.ts';

interface Page<T> {
  readonly items: T[];
  /** The fields of the answer that lead to the next page. */
  readonly next: Fields;
}

/**
 * Returns the page of a list that `Marker` and `MaxItems` ask for. A marker is the key of the last item, so changes between
 * two calls make no other item appear twice or not at all.
 */
export function pageOf<T>(parameters: Parameters, items: readonly T[], keyOf: (item: T) => string): Page<T> {
  const after = markerOf(parameters) ?? '';
  const rest = items.filter((item) => compare(keyOf(item), after) > 0);
  return firstPage(
    parameters,
    rest.sort((a, b) => compare(keyOf(a), keyOf(b))),
    keyOf,
  );
}

/** Returns a page of the account's entities under `PathPrefix`. As in AWS, the prefix is the resource of the action. */
export async function entityPage<K extends Kind>(call: IamCall, kind: K): Promise<Page<Entities[K]>> {
  const { accountId, parameters } = call;
  const path = pathPrefixOf(parameters);
  call.authorize(arnOf(kind, { accountId, path, name: '' }));
  async function* inPath(after: string | undefined): AsyncGenerator<Entities[K]> {
    for await (const entity of call.directory.list(kind, { accountId, after }))
      if (entity.path.startsWith(path)) yield entity;
  }
  return readPage(parameters, inPath, ({ name }) => name);
}

/** Returns a page of a long list. `itemsAfter` gets the marker, and is read only to the first item of the next page. */
export async function readPage<T>(
  parameters: Parameters,
  itemsAfter: (marker: string | undefined) => AsyncIterable<T>,
  keyOf: (item: T) => string,
): Promise<Page<T>> {
  const maxItems = maxItemsOf(parameters);
  const items: T[] = [];
  for await (const item of itemsAfter(markerOf(parameters))) if (items.push(item) > maxItems) break;
  return firstPage(parameters, items, keyOf);
}

export function pathPrefixOf(parameters: Parameters): string {
  return parameters.optional('PathPrefix', { max: 512, pattern: /^\// }) ?? '/';
}

function firstPage<T>(parameters: Parameters, sorted: readonly T[], keyOf: (item: T) => string): Page<T> {
  const items = sorted.slice(0, maxItemsOf(parameters));
  const last = sorted.length > items.length ? items.at(-1) : undefined;
  return {
    items,
    next: { IsTruncated: last !== undefined, Marker: last === undefined ? undefined : keyOf(last) },
  };
}

function maxItemsOf(parameters: Parameters): number {
  return parameters.integer('MaxItems', { min: 1, max: 1000 }) ?? 100;
}

function markerOf(parameters: Parameters): string | undefined {
  return parameters.optional('Marker', { max: 1024 });
}

/** Ignores case, except between keys that differ in nothing else. */
function compare(one: string, other: string): number {
  const [a, b] =
    one.toLowerCase() === other.toLowerCase() ? [one, other] : [one.toLowerCase(), other.toLowerCase()];
  return Number(a > b) - Number(a < b);
}
