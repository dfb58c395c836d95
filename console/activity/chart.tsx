import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { axisTop, nearestPoint, stepPaths, type Point } from './chart_geometry.ts';

interface ChartProps {
  readonly title: string;
  /** Figure that sums up the chart. */
  readonly headline: string;
  /** Names and colours of the lines, in the order of each point's values. */
  readonly lines: readonly { readonly name: string; readonly tone?: 'warn' | 'bad' | 'quiet' }[];
  readonly points: readonly Point[];
  readonly fromMs: number;
  readonly toMs: number;
  readonly format: (value: number) => string;
  readonly formatTime: (timeMs: number) => string;
  /** Whether the values are bytes, so that the axis ends at a round number of KiB, MiB and so on. */
  readonly isBytes?: boolean;
  readonly children?: ComponentChildren;
}

/** Chart of values over time. The pointer or the arrow keys choose the point whose values stand below it. */
export function Chart(props: ChartProps): VNode {
  const { title, lines, points, fromMs, toMs, format, formatTime } = props;
  const [chosenMs, setChosenMs] = useState<number>();
  const at = nearestPoint(points, chosenMs ?? toMs);
  const point = points[at];
  const peak = Math.max(0, ...points.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const frame = { fromMs, toMs, top: axisTop(peak, props.isBytes === true ? 1024 : 1000) };
  const shown = (line: number): string => {
    const value = point?.values[line] ?? null;
    return value === null ? '–' : format(value);
  };
  const when =
    point === undefined
      ? 'Nothing recorded'
      : [formatTime(point.startMs), point.note ?? []].flat().join(', ');
  const middleOf = ({ startMs, endMs }: Point): number => (startMs + endMs) / 2;
  const cursor = point === undefined ? 0 : ((middleOf(point) - fromMs) / (toMs - fromMs)) * 100;
  const follow = (event: PointerEvent): void => {
    const { left, width } = (event.currentTarget as Element).getBoundingClientRect();
    setChosenMs(fromMs + ((event.clientX - left) / width) * (toMs - fromMs));
  };
  const step = (event: KeyboardEvent): void => {
    const moves: Record<string, number> = {
      ...{ ArrowLeft: at - 1, ArrowDown: at - 1, PageDown: at - 12, Home: 0 },
      ...{ ArrowRight: at + 1, ArrowUp: at + 1, PageUp: at + 12, End: points.length },
    };
    const next = points[Math.max(0, Math.min(points.length - 1, moves[event.key] ?? NaN))];
    if (next === undefined) return;
    event.preventDefault();
    setChosenMs(middleOf(next));
  };
  return (
    <section class="card graph" aria-label={title}>
      <h2>{title}</h2>
      <strong class="figure">{props.headline}</strong>
      <div class="graph-frame">
        <div class="graph-values" aria-hidden="true">
          {[1, 0.5, 0].map((share) => (
            <small>{share === 0 ? '0' : format(frame.top * share)}</small>
          ))}
        </div>
        <div
          role="slider"
          tabIndex={0}
          aria-label={`Time in the chart ${title}`}
          aria-valuemin={0}
          aria-valuemax={Math.max(0, points.length - 1)}
          aria-valuenow={Math.max(0, at)}
          aria-valuetext={`${when}: ${lines.map(({ name }, line) => `${name} ${shown(line)}`).join(', ')}`}
          onPointerMove={follow}
          onPointerDown={follow}
          onPointerLeave={({ pointerType }) => pointerType === 'mouse' && setChosenMs(undefined)}
          onKeyDown={step}
          onBlur={() => setChosenMs(undefined)}
        >
          <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
            <path class="graph-grid" d="M0 0H100M0 50H100M0 100H100" />
            {lines.map(({ tone }, line) => {
              const { outline, area } = stepPaths(points, { ...frame, line });
              return (
                <g class={tone}>
                  <path class="graph-area" d={area} />
                  <path d={outline} />
                </g>
              );
            })}
            {chosenMs !== undefined && <path class="graph-cursor" d={`M${cursor} 0V100`} />}
          </svg>
        </div>
        <div class="graph-times" aria-hidden="true">
          {[fromMs, (fromMs + toMs) / 2, toMs].map((timeMs) => (
            <small>{formatTime(timeMs)}</small>
          ))}
        </div>
      </div>
      <div class="bar graph-legend">
        {lines.map(({ name, tone }, line) => (
          <small>
            <i class={tone} /> {name} <b>{shown(line)}</b>
          </small>
        ))}
      </div>
      <small>{when}</small>
      {props.children}
    </section>
  );
}
