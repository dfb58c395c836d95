import { parseArgs } from 'node:util';
import { withLongFlags } from '../../server/config/arguments.ts';
import { mistake, type Parsed } from './call.ts';
import { commandsBelow, flagsOf, flagText, type Syntax, type Flags } from './syntax.ts';

/** The command that a command line names, and the longest run of its words that begins any command's name. */
interface Found<Row> {
  readonly command: Row | undefined;
  readonly group: readonly string[];
  /** The word after the group, if there is one. */
  readonly next: string | undefined;
}

/** Finds the command. Flags may stand anywhere after the first word. */
export function findCommand<Row extends Syntax>(
  commands: readonly Row[],
  argv: readonly string[],
): Found<Row> {
  const candidates = commandsBelow(commands, argv.slice(0, 1));
  const fits = (command: Syntax): boolean => {
    const words = wordsOf(argv, acceptedFlags(command));
    return command.name.split(' ').every((word, at) => words[at] === word);
  };
  const [command] = candidates.filter(fits).sort((a, b) => wordCount(b) - wordCount(a));
  if (command !== undefined) return { command, group: command.name.split(' '), next: undefined };
  const words = wordsOf(argv, Object.fromEntries(candidates.flatMap((one) => Object.entries(flagsOf(one)))));
  const unknown = words.findIndex((_, at) => commandsBelow(candidates, words.slice(0, at + 1)).length === 0);
  return { command, group: unknown === -1 ? words : words.slice(0, unknown), next: words[unknown] };
}

/**
 * Checks the arguments of a command against its row.
 * @throws UsageError that ends with the command's usage line
 */
export function parseCall(
  command: Syntax,
  { argv, warn }: { readonly argv: readonly string[]; readonly warn: (line: string) => void },
): Parsed {
  const end = argv.includes('--') ? argv.indexOf('--') : argv.length;
  const values = new Map<string, string[]>();
  const words: string[] = [];
  const accepted = acceptedFlags(command);
  for (const token of tokensOf(argv.slice(0, end), accepted)) {
    if (token.kind === 'positional') words.push(token.value);
    if (token.kind !== 'option') continue;
    const { name } = token;
    const problem = flagProblem(token, accepted);
    if (problem !== undefined) throw mistake(command, problem);
    if (!Object.hasOwn(flagsOf(command), name)) warn(`-${name} has no effect on ${command.name}`);
    else values.set(name, [...(values.get(name) ?? []), ...(token.value === undefined ? [] : [token.value])]);
  }
  const after = argv.slice(end + 1);
  const takesTrailing = command.trailing !== undefined;
  const args = [...words.slice(wordCount(command)), ...(takesTrailing ? [] : after)];
  const parsed = { command, args, trailing: takesTrailing ? after : [], values };
  const problem = argumentProblem(parsed);
  if (problem !== undefined) throw mistake(command, problem);
  return parsed;
}

function flagProblem(
  token: {
    readonly name: string;
    readonly value: string | undefined;
    readonly inlineValue: boolean | undefined;
  },
  accepted: Flags,
): string | undefined {
  const { name, value, inlineValue } = token;
  const flag = Object.hasOwn(accepted, name) ? accepted[name] : undefined;
  if (flag === undefined) return `unknown flag -${name}`;
  if (flag.value === undefined) return value === undefined ? undefined : `-${name} takes no value`;
  if (value === undefined || (inlineValue !== true && value.startsWith('--')))
    return `-${name} needs a value: ${flagText(name, flag)}`;
  if (flag.choices?.includes(value) === false)
    return `-${name}: '${value}' is not one of ${flag.choices.join(', ')}`;
  return undefined;
}

function argumentProblem({ command, args, trailing, values }: Parsed): string | undefined {
  const names = command.args?.split(' ') ?? [];
  const missing = names[args.length];
  if (command.trailing !== undefined && trailing.length === 0) return `-- ${command.trailing} is missing`;
  if (missing?.startsWith('[') === false) return `${missing} is missing`;
  if (args.length > names.length && names.at(-1)?.includes('...') !== true)
    return `unexpected argument '${args[names.length] ?? ''}'`;
  const absent = Object.entries(command.flags ?? {}).find(
    ([name, flag]) => flag.required && !values.has(name),
  );
  return absent === undefined ? undefined : `${flagText(...absent)} is missing`;
}

function acceptedFlags(command: Syntax): Flags {
  return { ...command.ignored, ...flagsOf(command) };
}

function wordCount({ name }: Syntax): number {
  return name.split(' ').length;
}

function wordsOf(argv: readonly string[], flags: Flags): string[] {
  return tokensOf(argv, flags).flatMap((token) => (token.kind === 'positional' ? [token.value] : []));
}

function tokensOf(
  argv: readonly string[],
  flags: Flags,
): NonNullable<ReturnType<typeof parseArgs>['tokens']> {
  const options = Object.fromEntries(
    Object.entries(flags).map(([name, { value }]) => [
      name,
      { type: value === undefined ? ('boolean' as const) : ('string' as const) },
    ]),
  );
  return parseArgs({ args: withLongFlags(argv), options, strict: false, tokens: true }).tokens;
}
