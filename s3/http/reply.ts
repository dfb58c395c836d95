import { xmlDeclaration } from '../xml/write.ts';

/** The answer of an operation, independent of how it is sent. */
export interface Reply {
  readonly status: number;
  /** Names in any case. Values are Latin-1 text or results of `headerValue`. */
  readonly headers: Record<string, string>;
  readonly body?: string | ReplyStream;
}

export interface ReplyStream {
  readonly stream: AsyncIterable<Uint8Array>;
  /** Value of Content-Length; a body of any other size breaks the connection. Absent: chunked transfer encoding. */
  readonly sizeBytes?: number;
  /**
   * Whether the stream lasts as long as the client likes. Its request counts as finished with the first chunk, and a
   * shutdown breaks its connection at once.
   */
  readonly isEndless?: boolean;
}

export function emptyReply(status: number, headers: Record<string, string> = {}): Reply {
  return { status, headers };
}

/**
 * Returns a reply with an XML body.
 * @param root text of the root element, see `xml/write.ts`.
 */
export function xmlReply(
  root: string,
  options: { status?: number; headers?: Record<string, string> } = {},
): Reply {
  return {
    status: options.status ?? 200,
    headers: { ...options.headers, 'content-type': 'application/xml' },
    body: xmlDeclaration + root,
  };
}
