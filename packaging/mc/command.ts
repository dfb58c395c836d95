import { parseArgs, type ParseArgsOptionsConfig } from 'node:util';
import { readWhole } from '../../base/bytes/read_whole.ts';
import { decodeText, readTextFile } from '../../base/files/text_file.ts';

export interface Call {
  readonly args: readonly string[];
  readonly has: (flag: string) => boolean;
  readonly text: (flag: string) => string | undefined;
}

export interface Command {
  /** Its name, and then older or shorter ones. */
  readonly names: readonly string[];
  /** Its arguments, such as `ALIAS [NAME]` or `TARGET...`. */
  readonly usage: string;
  /** Its flags, such as `force`, `region=` with a value, or `recursive,r` with a letter. */
  readonly flags?: readonly string[];
  readonly run: (call: Call) => Promise<void>;
}

const sharedFlags = ['config-dir=,C', 'insecure', 'quiet,q', 'no-color', 'disable-pager'];

/** Finds the command of a line, and checks its flags and the number of its arguments. */
export function parseLine(args: string[], commands: readonly Command[]): { command: Command; call: Call } {
  const words = parseArgs({ args, options: optionsOf(sharedFlags), strict: false }).positionals;
  const [found] = commands
    .flatMap((command) => command.names.map((name) => ({ command, name: name.split(' ') })))
    .filter(({ name }) => name.every((word, at) => words[at] === word));
  const other = "For anything else, use 's3d admin', or MinIO's client in a container of its own";
  if (found === undefined)
    throw new Error(
      `this is s3d's mc, which has only: ${commands.map(({ names }) => names[0]).join(', ')}. ${other}`,
    );
  const { command, name } = found;
  const options = optionsOf([...sharedFlags, ...(command.flags ?? [])]);
  for (const token of parseArgs({ args, options, strict: false, tokens: true }).tokens)
    if (token.kind === 'option' && !Object.hasOwn(options, token.name))
      throw new Error(`this is s3d's mc, whose '${name.join(' ')}' has no flag ${token.rawName}. ${other}`);
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const given = positionals.slice(name.length);
  const expected = command.usage.split(' ');
  const least = expected.filter((word) => !word.startsWith('[')).length;
  if (given.length < least || (given.length > expected.length && !command.usage.includes('...')))
    throw new Error(`usage: mc ${name.join(' ')} ${command.usage}`);
  const has = (flag: string): boolean => values[flag] !== undefined;
  return { command, call: { args: given, has, text: (flag) => values[flag]?.toString() } };
}

function optionsOf(flags: readonly string[]): ParseArgsOptionsConfig {
  const options: ParseArgsOptionsConfig = {};
  for (const flag of flags) {
    const [name = '', short] = flag.split(',');
    const type = name.endsWith('=') ? 'string' : 'boolean';
    options[name.replace('=', '')] = short === undefined ? { type } : { type, short };
  }
  return options;
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

export function readInput(): Promise<Buffer> {
  const error = (): Error => new Error("the input has more than 64 MiB; put it into a file, and use 'mc cp'");
  return readWhole(process.stdin, { bytes: 64 * 1024 ** 2, error });
}

/** Returns the text of a file, or for `-` that of the standard input. */
export async function readDocument(file: string): Promise<string> {
  return ['-', '/dev/stdin'].includes(file) ? decodeText(await readInput(), 'the input') : readTextFile(file);
}

/** Returns an access key and its secret. What the arguments lack comes from the lines of the standard input. */
export async function readKey(given: readonly string[]): Promise<{ accessKey: string; secretKey: string }> {
  const lines = given.length < 2 && !process.stdin.isTTY ? (await readDocument('-')).split(/\r?\n/) : [];
  const [accessKey = '', secretKey = ''] = [...given, ...lines];
  return { accessKey, secretKey };
}
