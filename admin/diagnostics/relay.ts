/** Asks other gateways with the caller's own session, so that a browser sees them all over one connection. */
import type { IncomingMessage } from 'node:http';
import { readLines } from '../../base/bytes/read_lines.ts';
import { httpSender, type HttpRequest } from '../../base/http/http_sender.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { parseJson } from '../../base/parsing/json.ts';
import { ageOf } from '../history/store_jobs.ts';
import { claimsSession, sessionHeaders } from '../http/session_proof.ts';
import { invalidParameter } from '../http/validation.ts';
import type { AdminOptions } from '../options.ts';
import type { StreamLine } from './api.ts';

const maxPeers = 64;
/** A stream has a line at least every five seconds, and `top` measures for at most twenty. */
const silenceMs = 25_000;
const maxLineLength = 4 * 1024 ** 2;
/** Total length of the lines that wait for the reader. */
const maxQueuedLength = 4 * 1024 ** 2;

/** Another gateway, to which a request is passed on. */
export interface Peer {
  readonly name: string;
  /** Yields the lines of its answer. */
  ask(signal: AbortSignal): AsyncIterable<string>;
}

export interface Chosen {
  /** Whether this gateway is among them, and its name if the caller has chosen gateways. */
  readonly own: { readonly gateway?: string } | undefined;
  readonly peers: readonly Peer[];
}

/** Returns the gateways that the parameter `gateway` names. */
export async function chooseGateways(
  { history, peerAuthorities }: Pick<AdminOptions, 'history' | 'peerAuthorities'>,
  { incoming, gateway }: { readonly incoming: IncomingMessage; readonly gateway: string | undefined },
): Promise<Chosen> {
  if (gateway === undefined) return { own: {}, peers: [] };
  // A signature is valid for one host and one query, so it can't be passed on.
  if (history === undefined || !claimsSession(incoming))
    throw invalidParameter(
      'gateway',
      'needs a session of the console; with a key, ask each admin_url of /gateways',
    );
  const reports = await history.reports();
  const [own] = reports;
  const chosen = reports.filter((report) =>
    gateway === 'all' ? !ageOf(report, history.nowMs()).silent : report.name === gateway,
  );
  if (chosen.length === 0) throw invalidParameter('gateway', 'expected all, or a name that /gateways lists');
  if (chosen.length > maxPeers)
    throw invalidParameter('gateway', `there are more than ${maxPeers}; name one`);
  const { pathname, searchParams } = new URL(incoming.url ?? '', own.adminUrl);
  searchParams.delete('gateway');
  const path = `${pathname}?${searchParams.toString()}`;
  const request = { method: 'GET', path, headers: sessionHeaders(incoming), body: undefined };
  const ca = await peerAuthorities?.();
  return {
    own: chosen.includes(own) ? { gateway: own.name } : undefined,
    peers: chosen
      .filter((report) => report !== own)
      .map(({ name, adminUrl, relayUrl = adminUrl }) => ({
        name,
        ask: (signal) => ask(relayUrl, { ...request, ca, signal }),
      })),
  };
}

/** Yields the lines that the admin listener of another gateway answers. */
export async function* ask(
  url: string,
  { ca, ...request }: Omit<HttpRequest, 'origin'> & { readonly ca: string[] | undefined },
): AsyncGenerator<string> {
  const origin = new URL(url);
  // A listener with TLS never sends a session on without it, and one without TLS has no CA to check a peer by.
  const protocol = ca === undefined ? 'http:' : 'https:';
  if (origin.protocol !== protocol) throw new Error(`unlike this gateway, it doesn't use ${protocol}//`);
  const response = await httpSender({ ca, agent: false, idleMs: silenceMs })({ ...request, origin });
  try {
    if (response.statusCode !== 200) throw new Error(`it answered with status ${response.statusCode}`);
    // oxlint-disable-next-line s3d/decode-text -- Another s3d has written this.
    yield* readLines(response.setEncoding('utf8'), maxLineLength);
  } finally {
    response.destroy();
  }
}

/** Collects the streams of other gateways until the signal aborts. Returns a function that takes what has arrived. */
export function followPeers(peers: readonly Peer[], signal: AbortSignal): () => StreamLine[] {
  let queue = { lines: [] as StreamLine[], length: 0, dropped: 0 };
  const follow = async (peer: Peer): Promise<string> => {
    for await (const text of peer.ask(signal)) {
      const line = parseJson(text) as StreamLine;
      if (line.type === 'end') return line.message;
      if (line.type === 'dropped') queue.dropped += line.count;
      if (line.type !== 'request' && line.type !== 'log') continue;
      queue.length += text.length;
      if (queue.length > maxQueuedLength) queue.dropped += 1;
      else queue.lines.push({ ...line, gateway: peer.name });
    }
    return 'it closed the connection';
  };
  for (const peer of peers) {
    void follow(peer)
      .catch(messageOf)
      .then((message) => queue.lines.push({ type: 'unreachable', gateway: peer.name, message }));
  }
  return () => {
    const { lines, dropped: count } = queue;
    queue = { lines: [], length: 0, dropped: 0 };
    return count === 0 ? lines : [...lines, { type: 'dropped', count }];
  };
}
