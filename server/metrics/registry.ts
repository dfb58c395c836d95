import { AggregatorRegistry, collectDefaultMetrics, Counter, Registry } from 'prom-client';
import { deprecatedFor } from '../../base/deprecated_metrics.ts';
import { neverMs, replaceEventLoopMetrics } from './event_loop.ts';
import { failuresName } from './instruments.ts';
import { sharedReading } from './reading.ts';
import { threadCpuMetric } from './thread_cpu.ts';

/** A metric with the values of all its series, as plain data that threads can send. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: unknown;
  readonly values: readonly unknown[];
}

const ofThreads = { metric: 'threads' };
const prefix = 's3d_';
/** Time after which a scrape leaves out a metric. It is longer than the limits of the metrics' own readings. */
const collectMs = 4000;

/**
 * Metrics of a process. It isn't global, so that two servers in one program don't share counters. A metric that fails or
 * hangs is left out of a scrape and counted; the others are served.
 */
export class ProcessRegistry extends Registry {
  readonly #threads: (() => Promise<readonly Family[]>)[] = [];
  readonly #readings = new WeakMap<object, () => Promise<Family | undefined>>();
  readonly #failures = new Counter({
    name: failuresName,
    help: 'Times that a metric was left out of a scrape, because reading it failed or took too long; "threads" stands for the gauges of a thread',
    labelNames: ['metric'],
    registers: [this],
  });
  #scrape: Promise<string> | undefined;

  /**
   * Adds the metrics of another thread. Series with the same name and labels are summed.
   * @param read resolves with undefined if the thread doesn't answer. Its last counters then stay, so that no sum falls.
   */
  addThread(read: () => Promise<readonly Family[] | undefined>): void {
    let latest: readonly Family[] = [];
    this.#threads.push(async () => {
      const families = await read();
      if (families === undefined) this.#failures.inc(ofThreads);
      latest = families ?? latest.filter(({ type }) => type !== 'gauge');
      return latest;
    });
  }

  /** Returns all metrics in Prometheus's text format. Scrapes that overlap share one collection. */
  override metrics(): Promise<string> {
    this.#scrape ??= this.#render().finally(() => (this.#scrape = undefined));
    return this.#scrape;
  }

  /** Collects the metrics of this thread whose names pass the filter. */
  async families(isWanted: (name: string) => boolean = () => true): Promise<Family[]> {
    const names = this.getMetricsAsArray().map(({ name }) => name);
    const families = await Promise.all(names.filter(isWanted).map((name) => this.#collect(name)));
    return families.filter((family) => family !== undefined);
  }

  async #render(): Promise<string> {
    const threads = await Promise.all([
      this.families((name) => name !== failuresName).then(withStandardNames),
      ...this.#threads.map((read) => read()),
    ]);
    // Read last, the counter includes the failures of this scrape.
    threads.push([await this.#failures.get()]);
    const summed = threads.map((families) => families.map((family) => ({ ...family, aggregator: 'sum' })));
    return AggregatorRegistry.aggregate(summed).metrics();
  }

  async #collect(name: string): Promise<Family | undefined> {
    const metric = this.getSingleMetric(name);
    if (metric === undefined) return undefined;
    const read =
      this.#readings.get(metric) ?? sharedReading<Family>(() => metric.get(), { waitMs: collectMs });
    this.#readings.set(metric, read);
    const family = await read();
    if (family === undefined) this.#failures.inc({ metric: name });
    return family;
  }
}

/** Creates the registry of a process's main thread, with the metrics of the process itself. */
export function createRegistry(): ProcessRegistry {
  const registry = new ProcessRegistry();
  collectDefaultMetrics({ register: registry, prefix, eventLoopMonitoringPrecision: neverMs });
  const failures = registry.getSingleMetric(failuresName);
  // The series of an alert exists from the start.
  if (failures instanceof Counter) failures.inc(ofThreads, 0);
  countCpuOfStart(registry);
  replaceEventLoopMetrics(registry, prefix);
  threadCpuMetric(registry);
  return registry;
}

/** Adds the CPU time that the process has used so far, which prom-client leaves out. */
function countCpuOfStart(registry: Registry): void {
  const { user, system } = process.cpuUsage();
  for (const [part, microseconds] of Object.entries({ user_: user, system_: system, '': user + system })) {
    const metric = registry.getSingleMetric(`${prefix}process_cpu_${part}seconds_total`);
    if (metric instanceof Counter) metric.inc(microseconds / 1e6);
  }
}

/**
 * Gives the metrics of the process the names that they have in all Prometheus clients, and marks prom-client's names that
 * don't follow the conventions as deprecated.
 */
export function withStandardNames<T extends Pick<Family, 'name' | 'help'>>(families: readonly T[]): T[] {
  return families.flatMap((family) => {
    const { name } = family;
    if (name.startsWith(`${prefix}process_`)) {
      const standard = name.slice(prefix.length);
      return [
        { ...family, name: standard },
        { ...family, help: deprecatedFor(standard) },
      ];
    }
    // These are gauges, but only counters may end in `_total`.
    const [, byType] = /^(s3d_nodejs_active_\w+)_total$/.exec(name) ?? [];
    return byType === undefined ? family : { ...family, help: deprecatedFor(`sum(${byType})`) };
  });
}
