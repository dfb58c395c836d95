import type { StreamLine } from '../../../admin/diagnostics/api.ts';
import type { Call } from '../../cli/call.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import type { Gateway, Query } from './gateway.ts';

interface Watch {
  readonly gateways: readonly Gateway[];
  readonly path: string;
  readonly query: Query;
  /** What the stream carries, in the plural, for the message about dropped ones. */
  readonly items: string;
  /** Ends the streams without an error. */
  readonly done: AbortSignal;
  readonly print: (line: StreamLine, gateway: Gateway) => void;
}

/**
 * Reads the streams of all gateways until `done` aborts. If one of them ends, the others go on.
 * @returns the exit code, which is 1 if a stream ended early
 * @throws UsageError with the reason why the last stream ended
 */
export async function watchStreams(call: Call, watch: Watch): Promise<number> {
  let open = watch.gateways.length;
  await Promise.all(
    watch.gateways.map(async (gateway) => {
      try {
        await readStream(call, { ...watch, gateway });
      } catch (error) {
        if (watch.done.aborted) return;
        open -= 1;
        if (open === 0 || !(error instanceof UsageError)) throw error;
        call.output.warn(error.message);
      }
    }),
  );
  return open === watch.gateways.length ? exitCodes.ok : exitCodes.failure;
}

async function readStream({ output }: Call, watch: Watch & { readonly gateway: Gateway }): Promise<void> {
  const { gateway, path, query, done, items } = watch;
  let isFirst = true;
  for await (const line of gateway.lines<StreamLine>(path, { query, signal: done })) {
    if (done.aborted) return;
    if (isFirst) output.report(`listening to ${gateway.name}`);
    isFirst = false;
    if (line.type === 'end') {
      const kind = line.error === 'AccessDenied' ? 'denied' : 'unavailable';
      throw new UsageError(`${gateway.name}: the stream has ended: ${line.message}`, { kind });
    }
    if (line.type !== 'dropped') watch.print(line, gateway);
    else {
      const text = `${gateway.name} dropped ${line.count} ${items}, because they came faster than they were read`;
      output.result({ ...line, gateway: gateway.name }, text);
    }
  }
  throw new UsageError(`${gateway.name}: the stream has ended without a reason`, { kind: 'unreachable' });
}
