import type { VNode } from 'preact';
import type { RequestTotals } from '../../admin/diagnostics/api.ts';
import { readableMs } from '../../base/text/durations.ts';
import { percentileMs } from '../../base/latency_histogram.ts';
import type { Session } from '../api/session.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Empty, Name, Table } from '../ui/parts.tsx';
import { bytesPerSecond, shortNumber } from './units.ts';

const maxRows = 20;

/** Request rates by access key, bucket and so on, and the requests that have been running longest. */
export function Busiest(props: {
  readonly session: Session;
  readonly query: string;
  readonly by: string;
}): VNode {
  const url = `/diagnostics/top?${props.query}&${new URLSearchParams({ by: props.by, interval_ms: '3000' }).toString()}`;
  const loaded = useJson<RequestTotals>(props.session, url, 500);
  return <When loaded={loaded}>{(totals) => <Totals {...totals} />}</When>;
}

function Totals({ groups, running, interval_ms, unreachable = [] }: RequestTotals): VNode {
  const seconds = interval_ms / 1000;
  const clipped = (text: string): VNode => (
    <span class="clip">
      <Name text={text} />
    </span>
  );
  return (
    <div class="stack live-list">
      {unreachable.length > 0 && (
        <p class="notice warn">
          <Name text={`These gateways didn't answer: ${unreachable.join(', ')}`} />
        </p>
      )}
      {groups.length === 0 ? (
        <Empty
          icon="activity"
          title="All quiet"
          hint="No request that fits the filter has finished in the last three seconds."
        />
      ) : (
        <Table
          title="Busiest in the last three seconds"
          columns={['Name', 'Requests', 'Errors', 'Received', 'Sent', 'Half within', '99% within']}
          rows={groups
            .slice(0, maxRows)
            .map((group) => [
              clipped(group.name === '' ? '(none)' : (group.name ?? '(all others)')),
              `${shortNumber(group.requests / seconds)}/s`,
              `${shortNumber(group.errors / seconds)}/s`,
              bytesPerSecond(group.received_bytes / seconds),
              bytesPerSecond(group.sent_bytes / seconds),
              readableMs(percentileMs(group.latency_ms, 0.5)),
              readableMs(percentileMs(group.latency_ms, 0.99)),
            ])}
        />
      )}
      {running.length > 0 && (
        <Table
          title="Running longest"
          columns={['Operation', 'Bucket', 'Object', 'Running for', 'Caller']}
          rows={running.map((request) => [
            request.operation,
            clipped(request.bucket),
            clipped(request.key),
            readableMs(request.duration_ms),
            clipped(request.access_key_id ?? request.client ?? ''),
          ])}
        />
      )}
    </div>
  );
}
