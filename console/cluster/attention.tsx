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

type Verdict = 'good' | 'warn' | 'disk' | 'bad';
const labels = { warn: 'needs attention', disk: 'a disk has failed', bad: 'requests fail' };

export function verdictOf(findings: readonly Finding[]): Verdict {
  if (findings.some(({ severity }) => severity === 'error')) return 'bad';
  if (findings.some(failedDiskOf)) return 'disk';
  return findings.some(({ severity }) => severity === 'warning') ? 'warn' : 'good';
}

export function toneOf(verdict: Verdict): Tone {
  return verdict === 'disk' ? 'bad' : verdict;
}

export async function loadFindings(session: Session, signal: AbortSignal): Promise<FindingList> {
  const announce = (detail: Verdict): boolean => dispatchEvent(new CustomEvent(eventName, { detail }));
  try {
    const list = await session.json<FindingList>('/findings', { signal });
    announce(verdictOf(list.findings));
    return list;
  } catch (error) {
    if (!signal.aborted) announce('bad');
    throw error;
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
