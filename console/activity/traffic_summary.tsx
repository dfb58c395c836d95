import type { VNode } from 'preact';
import type { TrafficHistory } from '../../admin/history/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableMs } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Figures } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { stepPaths } from './chart_geometry.ts';
import { shortNumber } from './units.ts';

const everyMs = 10_000;

/** Card with the S3 requests of all gateways in the last hour. */
export function TrafficSummary({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<TrafficHistory>(session, '/history/traffic?hours=1', everyMs);
  return (
    <section class="card glance graph" aria-label="Traffic">
      <div class="bar">
        <h2 class="grow">Traffic</h2>
        <a class="link" href={hrefOf('activity')}>
          All charts
        </a>
      </div>
      <When loaded={loaded}>{(history) => <LastHour {...history} />}</When>
    </section>
  );
}

function LastHour({ from, to, interval_s, intervals, total }: TrafficHistory): VNode {
  const points = intervals.map(({ start, requests, seconds }) => ({
    startMs: Date.parse(start),
    endMs: Date.parse(start) + interval_s * 1000,
    values: [(requests * 60) / seconds] as const,
  }));
  const peak = Math.max(0, ...points.map(({ values }) => values[0]));
  const toMs = Math.max(Date.parse(to), points.at(-1)?.endMs ?? 0);
  const { outline, area } = stepPaths(points, { fromMs: Date.parse(from), toMs, top: peak || 1, line: 0 });
  return (
    <>
      <div>
        <div class="bar">
          <p class="grow">
            <strong class="figure">{shortNumber(total.requests)}</strong>{' '}
            {total.requests === 1 ? 'request' : 'requests'} in the last hour
          </p>
          {peak > 0 && <span class="quiet">peak {shortNumber(peak)}/min</span>}
        </div>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label="Requests over the last hour"
        >
          <path class="graph-grid" d="M0 100H100" />
          <path class="graph-area" d={area} />
          <path d={outline} />
        </svg>
      </div>
      <Figures
        figures={[
          ['Received', readableBytes(total.received_bytes)],
          ['Sent', readableBytes(total.sent_bytes)],
          ['99% within', total.p99_ms === null ? '–' : readableMs(total.p99_ms)],
          [
            'Failed (5xx)',
            total.server_errors.toLocaleString('en'),
            total.server_errors > 0 ? 'bad' : undefined,
          ],
        ]}
      />
    </>
  );
}
