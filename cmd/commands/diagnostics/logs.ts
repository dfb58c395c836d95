import type { Answer } from '../../../admin/api.ts';
import type { LogEntry } from '../../../admin/diagnostics/terms.ts';
import { fieldsText } from '../../../base/text/fields_text.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes } from '../../../server/errors.ts';
import { wholeNumber } from './arguments.ts';
import { askEach, Gateway, reportFailures } from './gateway.ts';
import { watchStreams } from './streams.ts';

/** `s3d admin logs`. */
export async function logs(call: Call): Promise<number> {
  const query = { level: call.text('level'), limit: wholeNumber(call, 'lines', { min: 0, max: 10_000 }) };
  const gateways = await Gateway.select(call);
  const print = (entry: LogEntry, { name }: Gateway): void => {
    const { time, level, msg, ...fields } = entry;
    const shown = fieldsText({ ...fields, gateway: gateways.length > 1 ? name : undefined });
    const text = [time, level.padEnd(5), call.output.complete(msg).replaceAll('\n', '\\n'), ...shown].join(
      '  ',
    );
    call.output.listing({ ...entry, gateway: name }, text);
  };
  if (call.has('follow')) {
    return watchStreams(call, {
      gateways,
      path: '/diagnostics/logs/follow',
      query,
      items: 'lines',
      done: new AbortController().signal,
      print: (line, gateway) => {
        if (line.type === 'log') print(line.entry, gateway);
      },
    });
  }
  const asked = await askEach(gateways, (gateway) =>
    gateway.json<Answer<'GET /diagnostics/logs'>>('/diagnostics/logs', { query }),
  );
  const lines = asked.answers.flatMap(({ gateway, answer }) =>
    answer.entries.map((entry) => ({ entry, gateway })),
  );
  lines.sort((a, b) => Date.parse(a.entry.time) - Date.parse(b.entry.time));
  for (const { entry, gateway } of lines) print(entry, gateway);
  reportFailures(call, asked);
  return asked.failures.length === 0 ? exitCodes.ok : exitCodes.failure;
}
