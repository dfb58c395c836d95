import { monitorEventLoopDelay } from 'node:perf_hooks';
import { Gauge, type Registry } from 'prom-client';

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
  // The registry asks the first one first. It sets the values of all, because they are of the same period.
  const min = gauge('min', 'The minimum recorded event loop delay.', () => {
    min.set(delays.min * secondsPerNanosecond);
    max.set(delays.max * secondsPerNanosecond);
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
}
