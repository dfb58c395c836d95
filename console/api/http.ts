/** Time without progress in either direction after which a request counts as failed. */
const stallMs = 60_000;

/** A request failed. `status` is 0 if no complete answer arrived. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly status: number;
  readonly code: string;

  constructor(message: string, answer: { readonly status: number; readonly code: string }) {
    super(message);
    this.status = answer.status;
    this.code = answer.code;
  }

  /** Whether the same request may succeed later. */
  get isTransient(): boolean {
    const codes = ['RequestTimeout', 'InternalError', 'ServiceUnavailable', 'SlowDown'];
    return [0, 408, 429, 500, 502, 503, 504].includes(this.status) || codes.includes(this.code);
  }
}

export interface RequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Blob | string;
  readonly signal?: AbortSignal;
  /** Puts the body of a successful answer into `response`, as an ArrayBuffer. */
  readonly isBinary?: boolean;
  readonly onSent?: (bytes: number) => void;
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof ApiError && codes.includes(error.code);
}

/** Waits for a request. Resolves with undefined if the gateway refuses it with one of these codes. */
export function unlessRefused<T>(request: Promise<T>, ...codes: readonly string[]): Promise<T | undefined> {
  return request.catch((error: unknown) => {
    if (hasCode(error, ...codes)) return undefined;
    throw error;
  });
}

export function isDenial(error: unknown): boolean {
  return error instanceof ApiError && error.status === 403;
}

export { messageOf } from '../../base/text/error_causes.ts';

/** Returns the text of the first element with this name, or the empty string. */
export function textOf(parent: Document | Element | null, name: string): string {
  return parent?.querySelector(name)?.textContent ?? '';
}

/**
 * Sends a request. Unlike `fetch`, XMLHttpRequest reports the progress of uploads and parses XML.
 * @throws ApiError, or the reason of the signal
 */
export async function send(url: string, options: RequestOptions = {}): Promise<XMLHttpRequest> {
  const { method = 'GET', headers = {}, body, signal, onSent } = options;
  signal?.throwIfAborted();
  const request = new XMLHttpRequest();
  request.open(method, url);
  for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
  request.onreadystatechange = () => {
    const isSuccess = request.readyState === request.HEADERS_RECEIVED && request.status < 300;
    if (isSuccess && options.isBinary === true) request.responseType = 'arraybuffer';
  };
  const abort = (): void => request.abort();
  let timer = setTimeout(abort, stallMs);
  const extend = (): void => {
    clearTimeout(timer);
    timer = setTimeout(abort, stallMs);
  };
  request.onprogress = extend;
  request.upload.onprogress = ({ loaded }) => {
    extend();
    onSent?.(loaded);
  };
  signal?.addEventListener('abort', abort);
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(body);
  });
  clearTimeout(timer);
  signal?.removeEventListener('abort', abort);
  signal?.throwIfAborted();
  // A slow S3 operation sends status 200 first, and may then send an error.
  const hasFailed = method !== 'GET' && request.responseText.trimEnd().endsWith('</Error>');
  if (request.status < 200 || request.status > 299 || hasFailed) throw errorOf(request);
  return request;
}

function errorOf(request: XMLHttpRequest): ApiError {
  const { status, statusText } = request;
  if (status === 0) return new ApiError('The gateway does not answer.', { status, code: 'NetworkError' });
  const { responseText } = request;
  const fallback = `The gateway answered ${status} ${statusText}.`;
  if (responseText === '') return new ApiError(fallback, { status, code: '' });
  if (request.getResponseHeader('content-type')?.includes('json') === true) {
    const { error = '', message = fallback } = JSON.parse(responseText) as Record<string, string>;
    return new ApiError(message, { status, code: error });
  }
  // An error that repeats a key with control characters isn't valid XML, so it isn't given to the browser's parser.
  const [, code = ''] = /<Code>(\w+)</.exec(responseText) ?? [];
  const [, message = ''] = /<Message>([^<]*)</.exec(responseText) ?? [];
  return new ApiError(unescaped(message) || fallback, { status, code });
}

function unescaped(xmlText: string): string {
  const entities: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };
  return xmlText.replace(
    /&(?:#(x[\da-fA-F]{1,4}|\d{1,5})|(\w+));/g,
    (whole, number?: string, name?: string) =>
      number === undefined ? (entities[name ?? ''] ?? whole) : String.fromCodePoint(Number(`0${number}`)),
  );
}
