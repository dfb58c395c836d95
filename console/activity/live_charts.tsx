import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { Alert } from '../ui/parts.tsx';
import { Chart } from './chart.tsx';
import { maxSamples, useLiveCluster, type Rates } from './live.ts';
import { bytesPerSecond, shortNumber } from './units.ts';

const sampleMs = 2000;

/** Traffic of the last two minutes on the gateway that serves the page. */
export function LiveCharts({ session }: { readonly session: Session }): VNode {
  const { rates, error } = useLiveCluster(session);
  const chart = (title: string, name: keyof Rates): VNode => {
    const format = name === 'requests' ? (value: number) => `${shortNumber(value)}/s` : bytesPerSecond;
    const values = rates.map((rate) => rate[name]);
    const points = values.map((value, at) => {
      const startMs = (at - values.length) * sampleMs;
      return { startMs, endMs: startMs + sampleMs, values: [value] };
    });
    return (
      <Chart
        title={title}
        headline={`peak ${format(Math.max(0, ...values))}`}
        lines={[{ name: 'Rate' }]}
        points={points}
        fromMs={-maxSamples * sampleMs}
        toMs={0}
        format={format}
        formatTime={(timeMs) => (timeMs >= -sampleMs ? 'now' : `${-timeMs / 1000} s ago`)}
        isBytes={name !== 'requests'}
      />
    );
  };
  return (
    <>
      <div>
        <h2>Right now</h2>
        <small>The last two minutes, only on the gateway that serves this page.</small>
      </div>
      <Alert message={error} />
      <div class="tiles">
        {chart('Requests now', 'requests')}
        {chart('Received now', 'bytes_in')}
        {chart('Sent now', 'bytes_out')}
      </div>
    </>
  );
}
