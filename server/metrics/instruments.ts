import { Counter, Gauge, type Registry } from 'prom-client';

export type Labels = Readonly<Record<string, string | number>>;

/** Name of the counter of unknown values. An alert watches it, because no other alert fires on an absent series. */
export const failuresName = 's3d_scrape_failures_total';

/** Value of one series. It is left out if there is none (null), or if it is unknown (undefined), which is counted. */
export type Sample = readonly [labels: Labels, value: number | null | undefined];
type Samples = readonly Sample[] | undefined;

export interface ReadMetric {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
  /** Returns all series that exist now, or undefined if that is unknown. Called once for each scrape. */
  readonly read: () => Samples | Promise<Samples>;
}

/** Registers a gauge whose values are read at each scrape. */
export function readGauge(registry: Registry, { read, labelNames = [], ...metric }: ReadMetric): void {
  new Gauge({
    ...metric,
    labelNames,
    registers: [registry],
    async collect() {
      const samples = known(await read(), { registry, name: metric.name });
      this.reset();
      // A metric without labels is 0 after a reset, but an unknown value must be absent.
      if (labelNames.length === 0) this.remove();
      for (const [labels, value] of samples) this.set(labels, value);
    },
  });
}

/** Registers a counter whose totals another part keeps. They must never decrease. */
export function readCounter(registry: Registry, { read, labelNames = [], ...metric }: ReadMetric): void {
  new Counter({
    ...metric,
    labelNames,
    registers: [registry],
    async collect() {
      const samples = known(await read(), { registry, name: metric.name });
      this.reset();
      for (const [labels, value] of samples) this.inc(labels, value);
    },
  });
}

/** Returns the series that have a value, and counts a failure if any is unknown. */
function known(
  samples: Samples,
  { registry, name }: { readonly registry: Registry; readonly name: string },
): (readonly [Labels, number])[] {
  const isUnknown = samples?.some(([, value]) => value === undefined) ?? true;
  const failures = registry.getSingleMetric(failuresName);
  if (isUnknown && failures instanceof Counter) failures.inc({ metric: name });
  return (samples ?? []).filter((sample): sample is [Labels, number] => typeof sample[1] === 'number');
}
