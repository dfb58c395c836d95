import type { Histogram, Registry } from 'prom-client';
import type { Labels } from './instruments.ts';

interface Series {
  readonly labels: Labels;
  /** Observations by bucket, without those of lower buckets. The last one has no upper bound. */
  readonly counts: number[];
  sum: number;
}

/**
 * A histogram for the path of every request. Its caller keeps a function for each series, where prom-client would
 * validate, sort and join the labels for each observation.
 */
export class QuickHistogram {
  readonly #bounds: readonly number[];
  readonly #series = new Map<string, Series>();

  constructor(
    registry: Registry,
    metric: {
      readonly name: string;
      readonly help: string;
      readonly labelNames: string[];
      readonly buckets: number[];
    },
  ) {
    const about = { name: metric.name, help: metric.help, type: 'histogram', aggregator: 'sum' };
    const get = async (): Promise<object> => ({ ...about, values: this.#values(metric.name) });
    registry.registerMetric({ ...metric, ...about, get } as unknown as Histogram);
    this.#bounds = metric.buckets;
  }

  /** Returns the function that observes a value with these labels. The series appears with its first value. */
  observer(labels: Labels): (value: number) => void {
    const bounds = this.#bounds;
    const name = JSON.stringify(labels);
    const series = this.#series.get(name) ?? { labels, counts: [...bounds.map(() => 0), 0], sum: 0 };
    this.#series.set(name, series);
    return (value) => {
      let at = 0;
      while (value > (bounds[at] ?? Infinity)) at += 1;
      series.counts[at] = (series.counts[at] ?? 0) + 1;
      series.sum += value;
    };
  }

  #values(name: string): object[] {
    return [...this.#series.values()].flatMap(({ labels, counts, sum }) => {
      let total = 0;
      const buckets = counts.map((count, at) => ({
        metricName: `${name}_bucket`,
        labels: { le: this.#bounds[at] ?? '+Inf', ...labels },
        value: (total += count),
      }));
      if (total === 0) return [];
      return [
        ...buckets,
        { metricName: `${name}_sum`, labels, value: sum },
        { metricName: `${name}_count`, labels, value: total },
      ];
    });
  }
}
