import type { Violation } from './model.ts';
import type { Fault } from './script.ts';

export interface AnyScript {
  readonly setup: { readonly seed: number };
  readonly steps: readonly { readonly do: string; readonly fault?: Fault }[];
}

export type Play<S> = (script: S) => Promise<Violation | undefined>;

interface Failure<S> {
  readonly violation: Violation;
  readonly play: Play<S>;
}

/** Removes steps and faults for as long as the script breaks the same promise. */
async function shrink<S extends AnyScript>(script: S, { violation, play }: Failure<S>): Promise<S> {
  let { steps }: AnyScript = script;
  const accept = async (fewer: AnyScript['steps']): Promise<void> => {
    if ((await play({ ...script, steps: fewer }))?.promise === violation.promise) steps = fewer;
  };
  for (const size of [32, 16, 8, 4, 2, 1, 1]) {
    for (let end = steps.length; end > 0; end -= size)
      await accept(steps.toSpliced(Math.max(0, end - size), Math.min(size, end)));
  }
  for (const [index, { fault, ...step }] of steps.entries())
    if (fault !== undefined) await accept(steps.with(index, step));
  return { ...script, steps };
}

/** Returns the shrunk script of a failure, as JSON that `run.ts --script` plays again. */
export async function report<S extends AnyScript>(script: S, failure: Failure<S>): Promise<string> {
  const short = await shrink(script, failure);
  const steps = short.steps.map((step) => `  ${JSON.stringify(step)}`).join(',\n');
  const { message } = (await failure.play(short)) ?? failure.violation;
  return `seed ${script.setup.seed}: ${message}\n{"setup":${JSON.stringify(short.setup)},"steps":[\n${steps}\n]}`;
}
