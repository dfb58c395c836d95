/** The count of what a deletion destroys. */
import type { VNode } from 'preact';
import { useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { counted } from '../../ui/format.ts';
import { useLoaded } from '../../ui/hooks.ts';
import { Alert } from '../../ui/parts.tsx';
import { identityOf, type Plan, type Target } from './targets.ts';

/** Most targets that the page remembers. */
const maxIdentities = 100_000;
const kinds: readonly Target['kind'][] = ['object', 'old version', 'delete marker', 'unfinished upload'];

interface Tally {
  readonly counts: ReadonlyMap<Target['kind'], number>;
  readonly total: number;
  readonly sizeBytes: number;
  readonly gaps: ReadonlySet<string>;
  readonly isComplete: boolean;
  readonly error: string | undefined;
  /** Identities of the targets, once all are known. */
  readonly identities: ReadonlySet<string> | undefined;
}

/** Counts what a plan destroys. */
export function useTally(bucket: string, plan: Plan | undefined): Tally {
  const [, render] = useState({});
  const sum = useMemo(
    () => ({ counts: new Map<Target['kind'], number>(), total: 0, sizeBytes: 0, gaps: new Set<string>() }),
    [plan],
  );
  const { isLoaded, error, value } = useLoaded(
    async (signal) => {
      if (plan?.lost === undefined) return undefined;
      const walking = { bucket, signal, gaps: sum.gaps };
      const identities = new Set<string>();
      const note = (target: Target): void => {
        if (identities.size <= maxIdentities) identities.add(identityOf(target));
      };
      if (plan.targets !== plan.lost) for await (const target of plan.targets(walking)) note(target);
      for await (const target of plan.lost(walking)) {
        if (plan.targets === plan.lost) note(target);
        sum.counts.set(target.kind, (sum.counts.get(target.kind) ?? 0) + 1);
        sum.sizeBytes += target.sizeBytes;
        sum.total += 1;
      }
      return identities.size > maxIdentities ? undefined : identities;
    },
    [sum],
  );
  const isCounting = !isLoaded && error === undefined;
  useLayoutEffect(() => {
    const timer = isCounting ? setInterval(() => render({}), 200) : undefined;
    return () => clearInterval(timer);
  }, [isCounting]);
  return { ...sum, isComplete: isLoaded, error, identities: value };
}

export function Loss({
  tally,
  isWorstCase,
}: {
  readonly tally: Tally;
  readonly isWorstCase: boolean;
}): VNode {
  const { counts, total, isComplete, error } = tally;
  const parts = kinds.filter((kind) => counts.has(kind)).map((kind) => counted(counts.get(kind) ?? 0, kind));
  const amount = `${parts.join(', ') || '0 objects'} (${readableBytes(tally.sizeBytes)})`;
  if (error !== undefined) return <Alert message={`It can't be counted how much is lost: ${error}`} />;
  return (
    <>
      <div class={isComplete && total === 0 ? 'notice' : 'notice warn'} role="status" aria-busy={!isComplete}>
        {!isComplete
          ? `Counting… So far ${amount}.`
          : total === 0
            ? 'No data was found that would be lost.'
            : `${amount} ${isWorstCase ? 'may' : 'will'} be lost for good.`}
        {!isComplete && <progress aria-label="Counting" />}
      </div>
      {isComplete && tally.identities === undefined && (
        <small>Whatever is written here from now on may be deleted too.</small>
      )}
      <Gaps gaps={tally.gaps} />
    </>
  );
}

export function Gaps({ gaps }: { readonly gaps: ReadonlySet<string> }): VNode {
  return (
    <>
      {[...gaps].map((gap) => (
        <small>{gap}</small>
      ))}
    </>
  );
}
