import { headersByName } from '../../auth/request.ts';

/** The headers of a request. Names are in lower case, values are as sent, and repeated headers keep their order. */
export class RequestHeaders {
  readonly map: ReadonlyMap<string, readonly string[]>;

  constructor(map: ReadonlyMap<string, readonly string[]>) {
    this.map = map;
  }

  /** @param rawHeaders alternating names and values, as in node:http's `rawHeaders`. */
  static fromRaw(rawHeaders: readonly string[]): RequestHeaders {
    return new RequestHeaders(headersByName(rawHeaders));
  }

  static fromWeb(headers: Headers): RequestHeaders {
    const map = new Map<string, string[]>();
    for (const [name, value] of headers) map.set(name, [value]);
    return new RequestHeaders(map);
  }

  has(name: string): boolean {
    return this.map.has(name);
  }

  /**
   * Returns the trimmed value, or undefined if it is absent or empty. Repeated headers are joined by commas, as HTTP
   * defines.
   */
  get(name: string): string | undefined {
    const values = this.map.get(name);
    if (values === undefined) return undefined;
    const text = (values.length === 1 ? (values[0] ?? '') : values.join(',')).trim();
    return text === '' ? undefined : text;
  }

  /** Returns a copy without the given headers. */
  without(names: readonly string[]): RequestHeaders {
    return new RequestHeaders(new Map([...this.map].filter(([name]) => !names.includes(name))));
  }

  /** Returns a copy with the `extra` headers added, except those that the request already has. */
  withDefaults(extra: ReadonlyMap<string, readonly string[]>): RequestHeaders {
    return new RequestHeaders(new Map([...extra, ...this.map]));
  }
}

/** Parses a list of ETags: `"a", W/"b", c` gives `a`, `b`, `c`. `*` stays as it is. */
export function parseETags(text: string): string[] {
  const tags: string[] = [];
  for (const match of text.matchAll(/(?:W\/)?"([^"]*)"|([^\s,"]+)/g)) tags.push(match[1] ?? match[2] ?? '');
  return tags;
}
