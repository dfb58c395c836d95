import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ReplicationRoute } from '../../admin/replication/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { counted, readableTime } from '../ui/format.ts';
import { useAction, useJson } from '../ui/hooks.ts';
import { usePaged } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Card, Empty, Facts, Heading, Sentence } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { CompareDialog, noteOn } from './compare_dialog.tsx';
import { VersionNotes } from './version_notes.tsx';

/** Shows what waits for each destination of each replicated bucket. */
export function Replication({ session }: PageProps): VNode {
  const loaded = useJson<{ routes: ReplicationRoute[] }>(session, '/replication', 3000);
  const [compared, setCompared] = useState<string>();
  const routes = (loaded.value?.routes ?? []).toSorted((a, b) => Number(isFailing(b)) - Number(isFailing(a)));
  const [shown, pager] = usePaged(routes, { size: 20 });
  return (
    <>
      <Heading
        title="Replication"
        hint="What the other stores don't have yet. Nothing is given up, however long it waits."
      />
      <When loaded={loaded}>
        {() =>
          routes.length === 0 ? (
            <Empty
              icon="copy"
              title="No bucket is replicated"
              hint="Add a remote, and then a rule under Replication in the settings of a bucket."
            />
          ) : (
            <div class="cards">
              {shown.map((route) => (
                <RouteCard
                  key={`${route.bucket}/${route.destination}`}
                  session={session}
                  route={route}
                  onChanged={loaded.reload}
                  onCompare={() => setCompared(route.bucket)}
                />
              ))}
            </div>
          )
        }
      </When>
      {pager}
      {compared !== undefined && (
        <CompareDialog session={session} bucket={compared} onClose={() => setCompared(undefined)} />
      )}
    </>
  );
}

function isFailing({ failed, last_error_at, last_success_at }: ReplicationRoute): boolean {
  return failed > 0 || (last_error_at ?? '') > (last_success_at ?? '');
}

function badgeOf(route: ReplicationRoute): VNode {
  if (isFailing(route)) return <Badge tone="bad">Failing</Badge>;
  if (route.comparison?.verdict === 'different') return <Badge tone="bad">Different</Badge>;
  if (route.comparison?.is_overdue === true || route.comparison?.is_failing === true)
    return <Badge tone="warn">Not compared</Badge>;
  if (route.is_backfilling) return <Badge tone="warn">Finding existing objects</Badge>;
  return route.backlog > 0 ? <Badge tone="warn">Behind</Badge> : <Badge tone="good">Nothing waits</Badge>;
}

function comparisonRows({ comparison }: ReplicationRoute): (readonly [string, string])[] {
  if (comparison === undefined) return [];
  const { last } = comparison;
  if (last === null) return [['Last compared', comparison.is_running ? 'Running now' : 'Not yet']];
  return [
    ['Last compared', readableTime(last.ended_at) + (comparison.is_overdue ? ' (overdue)' : '')],
    ['Found', `${counted(last.differences, 'difference')} in ${counted(last.compared, 'version')}`],
    ['Deleted on one side', last.deleted === 0 ? '' : counted(last.deleted, 'version')],
  ];
}

function RouteCard(props: {
  readonly session: Session;
  readonly route: ReplicationRoute;
  readonly onChanged: () => void;
  readonly onCompare: () => void;
}): VNode {
  const { session, route } = props;
  const { bucket, backlog } = route;
  const action = useAction();
  const about = route.is_estimate ? 'About ' : '';
  const rows = [
    ['Waiting', `${about}${counted(backlog, 'version')} (${readableBytes(route.backlog_bytes)})`],
    ['Longest wait', backlog === 0 ? '' : readableSeconds(route.oldest_age_seconds)],
    ['Refused', route.failed === 0 ? '' : about + counted(route.failed, 'version')],
    ['Last sent', readableTime(route.last_success_at ?? '')],
    ['Last error', readableTime(route.last_error_at ?? '')],
    ...comparisonRows(route),
  ] as const;
  const retry = (): void =>
    action.run(() => session.post(`/replication/${bucket}/retry`).then(props.onChanged));
  return (
    <Card title={`${bucket} to ${route.remote}/${route.destination}`} actions={badgeOf(route)}>
      <Facts rows={rows.filter(([, value]) => value !== '')} />
      {route.last_error !== null && <Sentence class="notice bad" text={route.last_error} />}
      <VersionNotes
        label="Refused versions"
        notes={route.failures.map(({ error, ...version }) => ({ ...version, message: error }))}
      />
      {typeof route.comparison?.last_error === 'string' && (
        <Sentence class="notice bad" text={`The comparison has failed: ${route.comparison.last_error}`} />
      )}
      <VersionNotes
        label="Differences"
        notes={(route.comparison?.last?.examples ?? []).map((one) =>
          noteOn({ ...one, destination: route.destination }),
        )}
      />
      <Alert message={action.error} />
      <div class="bar">
        {backlog > 0 && (
          <button aria-disabled={action.isBusy} onClick={retry}>
            Retry now
          </button>
        )}
        <button onClick={props.onCompare}>Compare</button>
        <a class="button" href={hrefOf('buckets/settings', { bucket, section: 'replication' })}>
          Rules
        </a>
      </div>
    </Card>
  );
}
