import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Finding, FindingList } from '../../admin/cluster/api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import type { Tone } from '../ui/parts.tsx';
import { failedDiskOf } from './finding_groups.ts';

/** Event on `window` by which a page that has newer findings updates the mark. */
const eventName = 's3d-verdict';
const everyMs = 30_000;
/** Time for which the last verdict stays on the page while the gateway gives no new one. */
const answerMs = 10_000;

type Verdict = 'good' | 'unknown' | 'warn' | 'disk' | 'bad';
const labels = {
  unknown: 'the state is unknown',
  warn: 'needs attention',
  disk: 'a disk has failed',
  bad: 'requests fail',
};

export function verdictOf(findings: readonly Finding[]): Verdict {
  if (findings.some(({ severity }) => severity === 'error')) return 'bad';
  if (findings.some(failedDiskOf)) return 'disk';
  const open = findings.filter(({ severity }) => severity !== 'note');
  if (open.length === 0) return 'good';
  return open.every(({ unknown }) => unknown === true) ? 'unknown' : 'warn';
}

export function toneOf(verdict: Verdict): Tone {
  if (verdict === 'unknown') return 'warn';
  return verdict === 'disk' ? 'bad' : verdict;
}

export async function loadFindings(session: Session, signal: AbortSignal): Promise<FindingList> {
  const announce = (detail: Verdict): boolean => dispatchEvent(new CustomEvent(eventName, { detail }));
  const late = AbortSignal.timeout(answerMs);
  try {
    const list = await session.json<FindingList>('/findings', { signal: AbortSignal.any([signal, late]) });
    announce(verdictOf(list.findings));
    return list;
  } catch (error) {
    if (!signal.aborted) announce(late.aborted ? 'unknown' : 'bad');
    throw late.aborted ? new Error('The gateway did not answer in time.', { cause: error }) : error;
  }
}

/** Mark in the navigation that shows on every page that the store needs an administrator. */
export function AttentionMark({ session }: { readonly session: Session }): VNode | null {
  const [verdict, setVerdict] = useState<Verdict>('good');
  useLayoutEffect(() => {
    const update = (event: Event): void => setVerdict((event as CustomEvent<Verdict>).detail);
    addEventListener(eventName, update);
    return () => removeEventListener(eventName, update);
  }, []);
  useLoaded((signal) => loadFindings(session, signal), [], everyMs);
  if (verdict === 'good') return null;
  const label = labels[verdict];
  return <span class={`attention ${toneOf(verdict)}`} role="img" aria-label={label} title={label} />;
}
