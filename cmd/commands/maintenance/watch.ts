import type { Call } from '../../cli/call.ts';
import { follow, type WorkState } from '../../cli/follow.ts';

/** Background work of the store, as one route shows it. */
interface Work<Answer> {
  /** The name of its commands. */
  readonly name: 'heal' | 'scrub' | 'rebalance';
  readonly read: () => Promise<Answer>;
  /** @throws UsageError if waiting is useless */
  readonly state: (answer: Answer) => WorkState;
  readonly lines: (answer: Answer) => string[];
}

/**
 * Prints the state of the work. With `-wait`, it first shows the progress until the work is done.
 * @returns the exit code after Ctrl-C
 */
export async function watch<Answer extends object>(
  call: Call,
  { read, ...work }: Work<Answer>,
): Promise<number | undefined> {
  let answer = await read();
  if (call.has('wait')) {
    const again = `s3d admin ${work.name} status -wait`;
    const left = await follow(call.output, { again, read: async () => work.state((answer = await read())) });
    if (left !== undefined) return left;
  }
  call.output.result(answer, work.lines(answer));
  return undefined;
}
