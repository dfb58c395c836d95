import { readableMs } from '../../../base/text/durations.ts';
import { RequestGroups, type RequestGroup } from '../../../admin/diagnostics/request_groups.ts';
import type { RequestTotals } from '../../../admin/diagnostics/api.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import { percentileMs } from '../../../base/latency_histogram.ts';
import { visibleText } from '../../../base/text/visible_text.ts';
import type { RequestRecord } from '../../../s3/watch/request_record.ts';
import { word } from '../../../base/text/fields_text.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { exitCodes } from '../../../server/errors.ts';
import { milliseconds, requestFilter, wholeNumber } from './arguments.ts';
import { resourceOf } from './format.ts';
import { askEach, Gateway, reportFailures, type Answers } from './gateway.ts';

/** One measurement of all gateways, as `-json` prints it. */
export interface Measurement {
  readonly time: string;
  readonly by: string;
  readonly gateways: readonly string[];
  readonly interval_ms: number;
  readonly requests_per_s: number;
  readonly groups: readonly GroupRates[];
  readonly running_count: number;
  readonly running: readonly (RequestRecord & { readonly gateway: string })[];
}

interface GroupRates {
  readonly name: string | null;
  readonly requests: number;
  readonly errors: number;
  readonly requests_per_s: number;
  readonly received_bytes_per_s: number;
  readonly sent_bytes_per_s: number;
  readonly p50_ms: number;
  readonly p99_ms: number;
}

const clearScreen = '\u001b[H\u001b[2J';

/** `s3d admin top`. */
export async function top(call: Call): Promise<number> {
  const { output } = call;
  const by = call.text('by') ?? 'operation';
  const limit = wholeNumber(call, 'limit', { min: 1, max: 100 }) ?? 10;
  const count = wholeNumber(call, 'count', { min: 1, max: 1e9 }) ?? (output.isTerminal ? Infinity : 1);
  const intervalMs = await milliseconds(call, 'interval', { min: 100, max: 20_000 });
  const query = { ...(await requestFilter(call)), by, limit, interval_ms: intervalMs };
  const gateways = await Gateway.select(call);
  let isComplete = true;
  for (let done = 0; done < count; done++) {
    const asked = await askEach(gateways, (gateway) =>
      gateway.json<RequestTotals>('/diagnostics/top', { query }),
    );
    if (asked.answers.length > 0) {
      const measurement = combine(asked, { by, limit });
      const lines = measurementText(measurement);
      if (output.isTerminal && count > 1)
        output.verbatim(measurement, clearScreen + visibleText(lines.join('\n')));
      else output.listing(measurement, done === 0 ? lines : ['', ...lines]);
    }
    reportFailures(call, asked);
    isComplete &&= asked.failures.length === 0;
  }
  return isComplete ? exitCodes.ok : exitCodes.failure;
}

function combine(
  { answers }: Answers<RequestTotals>,
  { by, limit }: { readonly by: string; readonly limit: number },
): Measurement {
  const intervalMs = Math.round(sum(answers.map(({ answer }) => answer.interval_ms)) / answers.length);
  const groups = RequestGroups.merge(answers.flatMap(({ answer }) => answer.groups));
  return {
    time: new Date().toISOString(),
    by,
    gateways: answers.map(({ gateway }) => gateway.name),
    interval_ms: intervalMs,
    requests_per_s: perSecond(sum(groups.map(({ requests }) => requests)), intervalMs),
    groups: groups.slice(0, limit).map((group) => ratesOf(group, intervalMs)),
    running_count: sum(answers.map(({ answer }) => answer.running_count)),
    running: answers
      .flatMap(({ gateway, answer }) =>
        answer.running.map((record) => ({ ...record, gateway: gateway.name })),
      )
      .sort((a, b) => b.duration_ms - a.duration_ms)
      .slice(0, limit),
  };
}

function ratesOf(group: RequestGroup, intervalMs: number): GroupRates {
  return {
    name: group.name,
    requests: group.requests,
    errors: group.errors,
    requests_per_s: perSecond(group.requests, intervalMs),
    received_bytes_per_s: Math.round(perSecond(group.received_bytes, intervalMs)),
    sent_bytes_per_s: Math.round(perSecond(group.sent_bytes, intervalMs)),
    p50_ms: percentileMs(group.latency_ms, 0.5),
    p99_ms: percentileMs(group.latency_ms, 0.99),
  };
}

function measurementText(measurement: Measurement): string[] {
  const { time, by, groups, running, gateways } = measurement;
  const rates = groups.map((group) => [
    String(group.requests_per_s),
    String(group.errors),
    readableBytes(group.received_bytes_per_s),
    readableBytes(group.sent_bytes_per_s),
    readableMs(group.p50_ms),
    readableMs(group.p99_ms),
    group.name === null ? '(all others)' : group.name === '' ? '-' : word(group.name),
  ]);
  const oldest = running.map((record) => [
    readableMs(record.duration_ms),
    record.operation === 'none' ? record.method : record.operation,
    readableBytes(record.received_bytes),
    record.client ?? '-',
    record.gateway,
    record.request_id,
    resourceOf(record),
  ]);
  const table = (head: readonly string[], rows: readonly string[][]): string[] =>
    rows.length === 0 ? [] : ['', ...columns([head, ...rows])];
  return [
    `${time}  ${measurement.requests_per_s} requests/s, ${measurement.running_count} running, at ${gateways.join(', ')}`,
    ...table(['requests/s', 'errors', 'in/s', 'out/s', 'p50', 'p99', by], rates),
    ...table(['running for', 'operation', 'in', 'client', 'gateway', 'id', 'resource'], oldest),
  ];
}

function perSecond(amount: number, intervalMs: number): number {
  return Math.round((amount * 10_000) / intervalMs) / 10;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, one) => total + one, 0);
}
