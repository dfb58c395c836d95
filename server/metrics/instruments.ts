import { Counter, Gauge, type Registry } from 'prom-client';

export type Labels = Readonly<Record<string, string | number>>;

/** Value of one series. Undefined leaves the series out. */
export type Sample = readonly [labels: Labels, value: number | undefined];

export interface ReadMetric {
  readonly name: string;
  readonly help: string;
  readonly labelNames?: readonly string[];
  /** Returns all series that exist now. Called once for each scrape. */
  readonly read: () => readonly Sample[] | Promise<readonly Sample[]>;
}

/** Registers a gauge whose values are read at each scrape. */
export function readGauge(registry: Registry, { read, labelNames = [], ...metric }: ReadMetric): void {
  new Gauge({
    ...metric,
    labelNames,
    registers: [registry],
    async collect() {
      const samples = await read();
      this.reset();
      // A metric without labels is 0 after a reset, but an unknown value must be absent.
      if (labelNames.length === 0) this.remove();
      for (const [labels, value] of samples) if (value !== undefined) this.set(labels, value);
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
      const samples = await read();
      this.reset();
      for (const [labels, value] of samples) if (value !== undefined) this.inc(labels, value);
    },
  });
}
