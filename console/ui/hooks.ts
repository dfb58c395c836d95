import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { visibleText } from '../../base/text/visible_text.ts';
import { isDenial, messageOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';

/** Names the page in the browser's tab and history while the component is shown. */
export function useTitle(title: string): void {
  useLayoutEffect(() => {
    document.title = `${visibleText(title)} · s3d`;
    return () => void (document.title = 's3d');
  }, [title]);
}

/** Renders the component again whenever `source` dispatches the event. */
export function useEvent(source: EventTarget, type = 'change'): void {
  const [, setCount] = useState(0);
  useLayoutEffect(() => {
    const update = (): void => setCount((count) => count + 1);
    source.addEventListener(type, update);
    return () => source.removeEventListener(type, update);
  }, [source, type]);
}

interface Outcome<T> {
  readonly isLoaded: boolean;
  readonly isDenied: boolean;
  readonly value?: T;
  readonly error?: string;
}

export interface Loaded<T> extends Outcome<T> {
  /** Loads the value again. The old one stays until then. */
  readonly reload: () => void;
}

const pending = { isLoaded: false, isDenied: false };

/**
 * Loads a value, and again when an input changes. Results for earlier inputs are dropped.
 * @param everyMs pause after which it is loaded again, as long as the tab is visible
 */
export function useLoaded<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
  everyMs?: number,
): Loaded<T> {
  const subject = useMemo(() => ({}), inputs);
  const [round, setRound] = useState(0);
  const [last, setLast] = useState<{ readonly subject: object; readonly outcome: Outcome<T> }>();
  const reload = (): void => setRound((count) => count + 1);
  useLayoutEffect(() => {
    const end = new AbortController();
    const { signal } = end;
    let timer: number | undefined;
    const repeat = (): void => {
      if (document.hidden) document.addEventListener('visibilitychange', reload, { signal });
      else reload();
    };
    const finish = (outcome: Outcome<T>): void => {
      if (signal.aborted) return;
      setLast({ subject, outcome });
      if (everyMs !== undefined && !outcome.isDenied) timer = setTimeout(repeat, everyMs);
    };
    load(signal).then(
      (value) => finish({ ...pending, isLoaded: true, value }),
      (error: unknown) => finish({ ...pending, isDenied: isDenial(error), error: messageOf(error) }),
    );
    return () => {
      end.abort();
      clearTimeout(timer);
    };
  }, [subject, round]);
  return { ...(last?.subject === subject ? last.outcome : pending), reload };
}

/** Loads the answer of an admin route, like `useLoaded`. */
export function useJson<T>(session: Session, url: string, everyMs?: number): Loaded<T> {
  return useLoaded((signal) => session.json<T>(url, { signal }), [url], everyMs);
}

interface Action {
  readonly isBusy: boolean;
  readonly error?: string;
  readonly run: (work: () => Promise<unknown>) => void;
}

/** Tracks work that the person starts, so that the component can show its progress and its error. */
export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, 'run'>>({ isBusy: false });
  return {
    ...state,
    run: (work) => {
      setState({ isBusy: true });
      work().then(
        () => setState({ isBusy: false }),
        (error: unknown) => setState({ isBusy: false, error: messageOf(error) }),
      );
    },
  };
}
