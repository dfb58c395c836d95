import { isHelpFlag } from '../../server/config/arguments.ts';
import { completeCommands, completeRecover } from '../../server/config/command_line.ts';
import { exitCodes, UsageError } from '../../server/errors.ts';
import { describeFailure } from '../../server/process/start_failure.ts';
import { Call, type Environment } from '../cli/call.ts';
import { groupUsage, helpText } from '../cli/help.ts';
import { Output, type Stream } from '../cli/output.ts';
import { findCommand, parseCall } from '../cli/parse.ts';
import { recoveryDisks } from './recover/advice.ts';
import { commands } from './table.ts';

/** The parts of `process` that a command uses. */
export interface Terminal {
  readonly env: Environment;
  readonly stdout: Stream;
  readonly stderr: Stream;
}

/**
 * Runs `s3d COMMAND ...`, and prints its error if it fails.
 * @returns the exit code
 */
export async function runCommand(
  argv: readonly string[],
  { env, stdout, stderr }: Terminal,
): Promise<number> {
  const own = argv.includes('--') ? argv.slice(0, argv.indexOf('--')) : argv;
  // An error in the arguments must obey these flags too, so they are read before all others.
  const isGiven = (flag: string): boolean => own.includes(`-${flag}`) || own.includes(`--${flag}`);
  const isJson = isGiven('json');
  const output = new Output({
    stdout,
    stderr,
    isJson,
    argv: own,
    complete: (text) => completeRecover(completeCommands(text, own, env), () => recoveryDisks(own, env)),
  });
  try {
    return await dispatch(argv, { env, output, asksForHelp: own.some(isHelpFlag) });
  } catch (error) {
    const isUsage = error instanceof UsageError;
    const kind = isUsage ? error.kind : 'failure';
    output.error(kind, isUsage ? error.message : describeFailure(error));
    return isUsage && !isJson && !isGiven('detailed-exit-code') ? exitCodes.config : exitCodes[kind];
  } finally {
    output.endProgress();
  }
}

async function dispatch(
  argv: readonly string[],
  context: { readonly env: Environment; readonly output: Output; readonly asksForHelp: boolean },
): Promise<number> {
  const { output, asksForHelp } = context;
  const { command, group, next } = findCommand(commands, argv);
  if (group.length === 0) {
    throw new UsageError(`'${argv[0] ?? ''}' is not a command of s3d; 's3d help' lists the commands`, {
      kind: 'usage',
    });
  }
  if (command !== undefined && !asksForHelp) {
    const call = new Call(parseCall(command, { argv, warn: output.warn }), { ...context, commands });
    const code = await (await command.load())(call);
    return typeof code === 'number' ? code : exitCodes.ok;
  }
  if (next !== undefined && next !== 'help') {
    throw new UsageError(`${group.join(' ')}: unknown command '${next}'\n${groupUsage(commands, group)}`, {
      kind: 'usage',
    });
  }
  const help = helpText(commands, group);
  output.verbatim({ help }, help);
  // `s3d admin` alone asks what there is. With flags but no verb, or as `s3d wal`, it is a script's mistake.
  const isQuestion = asksForHelp || next === 'help' || (group[0] === 'admin' && argv.length === group.length);
  return isQuestion ? exitCodes.ok : exitCodes.config;
}
