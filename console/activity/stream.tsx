import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import type { StreamLine } from '../../admin/diagnostics/api.ts';
import { readLines } from '../../base/bytes/read_lines.ts';
import { ApiError, messageOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { Icon } from '../ui/icon.tsx';
import { Alert, Badge, Name } from '../ui/parts.tsx';

/** Lines that a page keeps when it has twice as many. */
const maxLines = 2000;
const maxLineLength = 1024 ** 2;
const renderMs = 250;
const reconnectMs = 3000;
/** The gateway sends a line at least every five seconds. */
const silenceMs = 20_000;
/** Time after which a hidden tab pauses, because all tabs share a few connections. */
const hiddenMs = 300_000;

type Item = Extract<StreamLine, { type: 'request' | 'log' }>;

interface Received {
  /** Requests are in the order of their arrival. Each item has a number that no other has. */
  items: (Item & { readonly id: number })[];
  count: number;
  dropped: number;
  /** Reasons by gateway. */
  readonly unreachable: Map<string, string>;
  isListening: boolean;
  error?: string | undefined;
}

export interface Stream extends Readonly<Received> {
  readonly isPaused: boolean;
  readonly setPaused: (isPaused: boolean) => void;
  readonly reconnect: () => void;
}

/**
 * Follows a stream of the diagnostics while the component is shown, and connects again after a failure.
 * @param options.repeats whether each connection begins with the recent lines, which then replace those that are kept
 */
export function useStream(
  session: Session,
  options: { readonly url: string; readonly repeats?: boolean },
): Stream {
  const { url } = options;
  const received = useMemo<Received>(
    () => ({ items: [], count: 0, dropped: 0, unreachable: new Map(), isListening: false }),
    [url],
  );
  const [pausedAt, setPausedAt] = useState<Received>();
  const [attempt, setAttempt] = useState(0);
  const [, setRenders] = useState(0);
  const isPaused = pausedAt === received;
  const reconnect = (): void => setAttempt((count) => count + 1);
  useLayoutEffect(() => {
    if (isPaused) return undefined;
    const end = new AbortController();
    const { signal } = end;
    const timers: Partial<Record<'render' | 'reconnect' | 'hidden', number | undefined>> = {};
    const renderSoon = (): void => {
      timers.render ??= setTimeout(() => {
        timers.render = undefined;
        setRenders((count) => count + 1);
      }, renderMs);
    };
    const watchVisibility = (): void => {
      clearTimeout(timers.hidden);
      if (document.hidden) timers.hidden = setTimeout(() => setPausedAt(received), hiddenMs);
    };
    watchVisibility();
    document.addEventListener('visibilitychange', watchVisibility, { signal });
    const onLine = (line: StreamLine): void => {
      if (!received.isListening) {
        Object.assign(
          received,
          { isListening: true, error: undefined },
          options.repeats === true && { items: [] },
        );
        received.unreachable.clear();
      }
      add(received, line);
      renderSoon();
    };
    follow(session, { url, signal, onLine }).catch((error: unknown) => {
      if (signal.aborted) return;
      const isFinal = error instanceof ApiError && !error.isTransient;
      const reason = error instanceof ApiError ? messageOf(error) : 'The connection to the gateway is lost';
      Object.assign(received, {
        isListening: false,
        error: isFinal ? reason : `${reason}. Connecting again…`,
      });
      // The next request also finds out whether the session has ended.
      if (!isFinal) timers.reconnect = setTimeout(reconnect, reconnectMs);
      renderSoon();
    });
    return () => {
      end.abort();
      received.isListening = false;
      for (const timer of Object.values(timers)) clearTimeout(timer);
    };
  }, [received, isPaused, attempt]);
  return {
    ...received,
    isPaused,
    reconnect,
    setPaused: (is) => setPausedAt(is ? received : undefined),
  };
}

function add(received: Received, line: StreamLine): void {
  if (line.type === 'dropped') received.dropped += line.count;
  if (line.type === 'unreachable') received.unreachable.set(line.gateway, line.message);
  if (line.type !== 'request' && line.type !== 'log') return;
  received.items.push({ ...line, id: received.count++ });
  if (received.items.length < 2 * maxLines) return;
  // Each gateway begins with its old lines, which must not push out the newer ones of another.
  const timeOf = (item: Item): number => (item.type === 'log' ? Date.parse(item.entry.time) : 0);
  received.items = received.items.sort((a, b) => timeOf(a) - timeOf(b)).slice(-maxLines);
}

/** Reads the stream until it fails or the signal aborts. */
async function follow(
  session: Session,
  options: {
    readonly url: string;
    readonly signal: AbortSignal;
    readonly onLine: (line: StreamLine) => void;
  },
): Promise<never> {
  const end = new AbortController();
  let heardMs = Date.now();
  const watch = setInterval(() => Date.now() - heardMs > silenceMs && end.abort(), silenceMs / 4);
  try {
    const text = await session.stream(options.url, AbortSignal.any([options.signal, end.signal]));
    for await (const json of readLines(piecesOf(text), maxLineLength)) {
      options.signal.throwIfAborted();
      heardMs = Date.now();
      const line = JSON.parse(json) as StreamLine;
      if (line.type === 'end') throw new ApiError(line.message, { status: 503, code: line.error });
      options.onLine(line);
    }
    throw new Error('the stream has ended');
  } finally {
    clearInterval(watch);
    end.abort();
  }
}

/** Safari can't iterate over a stream. */
async function* piecesOf(stream: ReadableStream<string>): AsyncGenerator<string> {
  const reader = stream.getReader();
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) yield piece.value;
}

/** Shows whether a stream is live, with the button that pauses it. */
export function StreamSwitch({ stream }: { readonly stream: Stream }): VNode {
  const { isPaused, isListening, error } = stream;
  const [tone, state] = isPaused
    ? (['quiet', 'Paused'] as const)
    : isListening
      ? (['good', 'Live'] as const)
      : (['warn', error === undefined ? 'Connecting' : 'Not connected'] as const);
  return (
    <>
      <span role="status">
        <Badge tone={tone}>{state}</Badge>
      </span>
      <button type="button" onClick={() => stream.setPaused(!isPaused)}>
        <Icon name={isPaused ? 'play' : 'pause'} />
        {isPaused ? 'Resume' : 'Pause'}
      </button>
    </>
  );
}

/** Says what is missing from a stream. */
export function StreamProblems({ stream }: { readonly stream: Stream }): VNode {
  return (
    <>
      <Alert message={stream.isPaused ? undefined : stream.error} />
      {stream.unreachable.size > 0 && !stream.isPaused && (
        <div class="notice warn bar">
          <div class="grow">
            {[...stream.unreachable].map(([gateway, reason]) => (
              <p>
                <Name text={`The gateway ${gateway} is missing here: ${reason}`} />
              </p>
            ))}
          </div>
          <button type="button" onClick={stream.reconnect}>
            Try again
          </button>
        </div>
      )}
      {stream.dropped > 0 && (
        <p class="notice warn">
          This page couldn't keep up, and skipped {counted(stream.dropped, 'line')}. A narrower filter helps.
        </p>
      )}
    </>
  );
}
