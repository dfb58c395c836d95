import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { Gauge, type Registry } from 'prom-client';
import { readCounter, readGauge } from './instruments.ts';

/**
 * Value for `eventLoopMonitoringPrecision` of prom-client with which its monitor stays idle: the longest interval that
 * Node.js accepts, 24 days in milliseconds.
 */
export const neverMs = 0x7fff_ffff;

const secondsPerNanosecond = 1e-9;

/**
 * Replaces prom-client's metrics of the event loop's delay. They need a timer that wakes the process a hundred times a
 * second, even if nobody uses it. These are measured whenever the event loop runs anyway. (Node.js before 26 knows only
 * the timer.)
 * @param prefix of the names of all default metrics
 */
export function replaceEventLoopMetrics(registry: Registry, prefix: string): void {
  const delays = monitorEventLoopDelay({ samplePerIteration: true });
  delays.enable();
  const gauge = (name: string, help: string, collect?: () => void): Gauge => {
    const fullName = `${prefix}nodejs_eventloop_lag_${name}_seconds`;
    registry.removeSingleMetric(fullName);
    return new Gauge({
      name: fullName,
      help,
      registers: [registry],
      ...(collect === undefined ? {} : { collect }),
    });
  };
  let maxSeconds = 0;
  // The registry asks the first one first. It sets the values of all, because they are of the same period.
  const min = gauge('min', 'The minimum recorded event loop delay.', () => {
    min.set(delays.min * secondsPerNanosecond);
    maxSeconds = delays.max * secondsPerNanosecond;
    max.set(maxSeconds);
    mean.set(delays.mean * secondsPerNanosecond);
    stddev.set(delays.stddev * secondsPerNanosecond);
    for (const [percent, of] of percentiles) of.set(delays.percentile(percent) * secondsPerNanosecond);
    delays.reset();
  });
  const max = gauge('max', 'The maximum recorded event loop delay.');
  const mean = gauge('mean', 'The mean of the recorded event loop delays.');
  const stddev = gauge('stddev', 'The standard deviation of the recorded event loop delays.');
  const percentiles = [50, 90, 99].map(
    (percent) =>
      [
        percent,
        gauge(`p${percent}`, `The ${percent}th percentile of the recorded event loop delays.`),
      ] as const,
  );
  threadLoopMetrics(registry, { thread: 'main', maxLagSeconds: () => maxSeconds });
}

/** Registers the metrics of a worker thread's event loop. Must be called in that thread. */
export function workerLoopMetrics(registry: Registry, thread: string): void {
  const delays = monitorEventLoopDelay({ samplePerIteration: true });
  delays.enable();
  const maxLagSeconds = (): number => {
    const seconds = delays.max * secondsPerNanosecond;
    delays.reset();
    return seconds;
  };
  threadLoopMetrics(registry, { thread, maxLagSeconds });
}

function threadLoopMetrics(
  registry: Registry,
  { thread, maxLagSeconds }: { readonly thread: string; readonly maxLagSeconds: () => number },
): void {
  readGauge(registry, {
    name: 's3d_thread_event_loop_lag_max_seconds',
    help: "Longest delay of a thread's event loop since the last scrape",
    labelNames: ['thread'],
    read: () => [[{ thread }, maxLagSeconds()]],
  });
  readCounter(registry, {
    name: 's3d_thread_event_loop_busy_seconds_total',
    help: "Time in which a thread's event loop did not wait for events; a rate near 1 means that it is saturated",
    labelNames: ['thread'],
    read: () => [[{ thread }, performance.eventLoopUtilization().active / 1000]],
  });
}
