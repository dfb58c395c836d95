import type { VNode } from 'preact';
import type { TrafficHistory } from '../../admin/history/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableMs } from '../../base/text/durations.ts';
import { counted } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Heading, Name, Table } from '../ui/parts.tsx';
import { Chart } from './chart.tsx';
import type { Point } from './chart_geometry.ts';
import { Choice, GatewayChoice } from './choices.tsx';
import { LiveCharts } from './live_charts.tsx';
import { bytesPerSecond, shortNumber, weekdayFormat } from './units.ts';

type Interval = TrafficHistory['intervals'][number];

const hourFormat = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });

/** Requests, bytes, latency and errors of all gateways or of one. */
export function Traffic(props: PageProps): VNode {
  const { session, route } = props;
  const isDay = route.parameters.get('range') === 'day';
  const gateway = route.parameters.get('gateway');
  const query = new URLSearchParams({
    hours: isDay ? '24' : '1',
    ...(gateway !== null && { gateway }),
  }).toString();
  const loaded = useJson<TrafficHistory>(session, `/history/traffic?${query}`, isDay ? 30_000 : 5000);
  return (
    <>
      <Heading title="Traffic" hint="S3 requests, as the mean of every five minutes.">
        <GatewayChoice {...props} />
        <Choice
          route={route}
          name="range"
          label="Time range"
          options={[
            ['', 'Last hour'],
            ['day', 'Last day'],
          ]}
        />
      </Heading>
      <When loaded={loaded}>
        {(history) => <History history={history} isDay={isDay} isSum={gateway === null} />}
      </When>
      <LiveCharts session={session} />
    </>
  );
}

function History(props: {
  readonly history: TrafficHistory;
  readonly isDay: boolean;
  readonly isSum: boolean;
}): VNode {
  const { from, intervals, interval_s, total, gateways, truncated } = props.history;
  const intervalMs = interval_s * 1000;
  const frame = {
    fromMs: Date.parse(from),
    toMs: (Math.floor(Date.parse(props.history.to) / intervalMs) + 1) * intervalMs,
    formatTime: (timeMs: number) => (props.isDay ? weekdayFormat : hourFormat).format(timeMs),
  };
  const pointsOf = (values: (interval: Interval) => (number | null)[]): Point[] =>
    intervals.map((interval) => {
      const startMs = Date.parse(interval.start);
      const notes = [
        ...(interval.seconds < interval_s ? ['so far'] : []),
        ...(props.isSum && interval.gateways < gateways.length
          ? [`${interval.gateways} of ${gateways.length} gateways`]
          : []),
      ];
      return {
        startMs,
        endMs: startMs + intervalMs,
        values: values(interval),
        note: notes.join(', ') || undefined,
      };
    });
  const perMinute = (count: number): string => `${shortNumber(count)}/min`;
  return (
    <>
      {total.requests === 0 && (
        <p class="notice quiet">No requests in this time. An upload shows here within seconds.</p>
      )}
      {truncated && (
        <p class="notice warn">The store has so many gateways that the oldest figures are left out.</p>
      )}
      <div class="graphs">
        <Chart
          {...frame}
          title="Requests"
          headline={counted(total.requests, 'request')}
          lines={[{ name: 'Requests' }]}
          points={pointsOf((one) => [(one.requests * 60) / one.seconds])}
          format={perMinute}
        />
        <Chart
          {...frame}
          title="Data"
          headline={`${readableBytes(total.received_bytes)} in, ${readableBytes(total.sent_bytes)} out`}
          lines={[{ name: 'Received' }, { name: 'Sent', tone: 'warn' }]}
          points={pointsOf((one) => [one.received_bytes / one.seconds, one.sent_bytes / one.seconds])}
          format={bytesPerSecond}
          isBytes
        />
        <Chart
          {...frame}
          title="Time to answer (latency)"
          headline={total.p50_ms === null ? '–' : `Half within ${readableMs(total.p50_ms)}`}
          lines={[{ name: 'Half within' }, { name: '99% within', tone: 'warn' }]}
          points={pointsOf((one) => [one.p50_ms, one.p99_ms])}
          format={readableMs}
        />
        <Chart
          {...frame}
          title="Errors"
          headline={`${total.server_errors.toLocaleString('en')} failed, ${total.client_errors.toLocaleString('en')} refused or not found`}
          lines={[
            { name: 'Refused or not found (4xx)', tone: 'warn' },
            { name: 'Failed (5xx)', tone: 'bad' },
          ]}
          points={pointsOf((one) =>
            [one.client_errors, one.server_errors].map((count) => (count * 60) / one.seconds),
          )}
          format={perMinute}
        />
      </div>
      <small>A gap in a line means that nothing was recorded, as while a gateway was down.</small>
      {gateways.length > 1 && (
        <Table
          title="Each gateway"
          columns={[
            'Gateway',
            'Requests',
            'Received',
            'Sent',
            '99% within',
            'Refused or not found',
            'Failed',
          ]}
          rows={gateways.map((one) => [
            <Name text={one.name} />,
            one.requests.toLocaleString('en'),
            readableBytes(one.received_bytes),
            readableBytes(one.sent_bytes),
            one.p99_ms === null ? '–' : readableMs(one.p99_ms),
            one.client_errors.toLocaleString('en'),
            one.server_errors.toLocaleString('en'),
          ])}
        />
      )}
    </>
  );
}
