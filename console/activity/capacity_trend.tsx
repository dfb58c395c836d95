import type { VNode } from 'preact';
import type { CapacityHistory } from '../../admin/history/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { counted } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Chart } from './chart.tsx';
import { weekdayFormat } from './units.ts';

const dayMs = 86_400_000;
const dayFormat = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric' });

/** Card with the used space of up to 90 days, and with the time until the store is full if that can be told. */
export function CapacityTrend({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<CapacityHistory>(session, '/history/capacity', 60_000);
  return <When loaded={loaded}>{(history) => <Trend {...history} />}</When>;
}

function Trend({ samples, interval_s, full_in_days: days }: CapacityHistory): VNode {
  const times = samples.map(({ time }) => Date.parse(time));
  const nowMs = times.at(-1) ?? 0;
  const spanMs = Math.max(dayMs, nowMs - (times[0] ?? 0));
  // The present sample gets a little room, so that it can be seen and pointed at.
  const toMs = nowMs + spanMs / 50;
  const hasParity = samples.some((sample) => sample.used_bytes !== sample.stored_bytes);
  const points = samples.map((sample, at) => {
    const [startMs = 0, nextMs = toMs] = times.slice(at);
    const isGap = nextMs - startMs > 2 * interval_s * 1000;
    return {
      startMs,
      endMs: isGap ? startMs + interval_s * 1000 : nextMs,
      values: hasParity ? [sample.used_bytes, sample.stored_bytes] : [sample.stored_bytes],
      note: sample.free_bytes === null ? "a disk didn't answer" : `${readableBytes(sample.free_bytes)} free`,
    };
  });
  const stored = samples.at(-1)?.stored_bytes ?? null;
  const objects = { name: 'Objects' };
  return (
    <Chart
      title="Space over time"
      headline={stored === null ? '–' : `${readableBytes(stored)} of objects`}
      lines={hasParity ? [{ name: 'On disks, with parity' }, { ...objects, tone: 'quiet' }] : [objects]}
      points={points}
      fromMs={nowMs - spanMs}
      toMs={toMs}
      format={readableBytes}
      formatTime={(timeMs) =>
        (spanMs < 6 * dayMs ? weekdayFormat : dayFormat).format(Math.min(timeMs, nowMs))
      }
      isBytes
    >
      {days === null ? (
        <p class="quiet">A forecast appears when the store has grown steadily for three days.</p>
      ) : (
        <p class={days <= 30 ? 'notice warn' : ''}>
          At the pace of the last weeks, the store is full in about {counted(days, 'day')}.
        </p>
      )}
    </Chart>
  );
}
