import { useLayoutEffect, useState } from 'preact/hooks';
import type { Snapshot } from '../../admin/console/api.ts';
import { messageOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { useEvent } from '../ui/hooks.ts';

export const maxSamples = 60;
const reconnectMs = 2000;
/** Time without an event after which the connection counts as lost. */
const silenceMs = 30_000;

export type Rates = Omit<Snapshot['traffic'], 'uptime_ms'>;

interface Live {
  readonly snapshot?: Snapshot;
  /** Traffic per second, oldest first. */
  readonly rates: readonly Rates[];
  /** Reason why the snapshot may be outdated. */
  readonly error?: string;
}

/** Follows the state of the cluster. A hidden tab disconnects, because all tabs share a few connections. */
export function useLiveCluster(session: Session): Live {
  const [live, setLive] = useState<Live>({ rates: [] });
  const [attempt, setAttempt] = useState(0);
  useEvent(document, 'visibilitychange');
  useLayoutEffect(() => {
    if (document.hidden) return undefined;
    const source = new EventSource(session.link('events'));
    const report = (reason: string): void => setLive((before) => ({ ...before, error: reason }));
    const reconnect = (): void => {
      source.close();
      report('The live view is disconnected, so it may be outdated. Reconnecting…');
      // EventSource doesn't tell why it failed. This request does, and notices a session that has ended.
      session.send('/console/session').catch((error: unknown) => report(messageOf(error)));
      clearTimeout(timer);
      timer = setTimeout(() => setAttempt(attempt + 1), reconnectMs);
    };
    let timer = setTimeout(reconnect, silenceMs);
    // Totals are compared only within one connection: the next may reach another gateway.
    let previous: Snapshot | undefined;
    source.onerror = reconnect;
    source.onmessage = ({ data }: MessageEvent<string>) => {
      clearTimeout(timer);
      timer = setTimeout(reconnect, silenceMs);
      const snapshot = JSON.parse(data) as Snapshot;
      const added = previous === undefined ? [] : [ratesBetween(previous, snapshot)];
      previous = snapshot;
      setLive(({ rates }) => ({ snapshot, rates: [...rates, ...added].slice(-maxSamples) }));
    };
    return () => {
      clearTimeout(timer);
      source.close();
    };
  }, [attempt, document.hidden]);
  return live;
}

function ratesBetween({ traffic: before }: Snapshot, { traffic: after }: Snapshot): Rates {
  const seconds = Math.max(1, after.uptime_ms - before.uptime_ms) / 1000;
  const rate = (name: keyof Rates): number => (after[name] - before[name]) / seconds;
  return { requests: rate('requests'), bytes_in: rate('bytes_in'), bytes_out: rate('bytes_out') };
}
