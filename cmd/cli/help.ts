import { flagTable } from '../../server/config/flags.ts';
import { columns } from './columns.ts';
import {
  commandsBelow,
  flagText,
  nextWords,
  outputFlags,
  sharedFlags,
  usageLine,
  type Syntax,
  type Flags,
} from './syntax.ts';

/** Summaries of the first words that are no commands by themselves. */
const groups: ReadonlyMap<string, string> = new Map([
  ['admin', 'look after a running store: nodes, buckets, users, the database, locks'],
  ['disk', 'add, remove or replace a disk while the store runs'],
  ['wal', "look into a shard node's directory while the node is down"],
  ['completion', 'print the completion script for bash, zsh or fish'],
]);

/** Headings in the help of `s3d admin`, each with the words after `admin` whose commands it lists. */
const adminTasks: Readonly<Record<string, readonly string[]>> = {
  'Check the store and find faults': ['health', 'info', 'top', 'trace', 'logs', 'diagnose', 'speedtest'],
  'Look after buckets and objects': ['bucket', 'undo', 'uploads', 'object', 'events', 'encryption'],
  'Give, check and limit access': ['user', 'key', 'access', 'limit'],
  'Change settings, or apply a declared state': ['config', 'code', 'dialect', 'clock', 'apply'],
  "Add, move and remove shard nodes ('s3d disk replace' replaces a failed disk)": ['node', 'set'],
  'Steer repair and other background jobs': ['jobs', 'heal', 'scrub', 'rebalance', 'audit'],
  'Migrate, replicate and use tiers': ['remote', 'migrate', 'replication', 'site', 'tier'],
  'Run, back up and restore the database': ['db', 'recovery-key'],
  'Coordinate scripts with locks': ['lock'],
};

const width = 110;
/** Column at which summaries begin in a list of commands. */
const summaryColumn = 46;

/** Returns the help of the program, of a group of commands such as `admin db`, or of one command. */
export function helpText(commands: readonly Syntax[], words: readonly string[]): string {
  if (words.length === 0) return programHelp(commands);
  const below = commandsBelow(commands, words);
  const own = below.find(({ name }) => name === words.join(' '));
  const rest = below.filter((command) => command !== own);
  const others = [...rest.filter(isUsual).flatMap(listed), ...otherWays(rest)];
  if (own !== undefined)
    return [...commandHelp(own), ...(others.length > 0 ? ['', ...others] : [])].join('\n');
  const name = `s3d ${words.join(' ')}`;
  const list = name === 's3d admin' ? [...listedByTask(commands), ...otherWays(rest)] : ['', ...others];
  return [groupUsage(commands, words), ...list, '', `'${name} ... -help' explains a command.`].join('\n');
}

/** Returns the line that shows which words can follow those of a group. */
export function groupUsage(commands: readonly Syntax[], words: readonly string[]): string {
  const args = new Set(commandsBelow(commands, words).map((command) => command.args));
  const rest = args.size === 1 ? [...args].filter((text) => text !== undefined) : ['...'];
  return ['usage: s3d', ...words, nextWords(commands, words).join('|'), ...rest].join(' ');
}

/** Returns what a command or a group of commands is for. */
function summaryOf(commands: readonly Syntax[], name: string): string {
  return groups.get(name) ?? commands.find((command) => command.name === name)?.summary ?? '';
}

function programHelp(commands: readonly Syntax[]): string {
  const names = nextWords(commands, []).map((name) => [`  s3d ${name}`, summaryOf(commands, name)]);
  const flags = flagTable.map((row) => [
    `  -${row.flag}${row.value === undefined ? '' : ` ${row.value}`}`,
    row.env,
    row.help,
  ]);
  return [
    's3d: an S3-compatible object store',
    '',
    ...columns([['  s3d [flags]', 'serve'], ...names]),
    '',
    "'s3d COMMAND -help' explains a command.",
    '',
    'Flags, and their environment variables. Write these with S3D_ in front (S3D_CONFIG): without it, they work too,',
    'but other programs use some of the same names.',
    ...columns(flags),
  ].join('\n');
}

function listedByTask(commands: readonly Syntax[]): string[] {
  return Object.entries(adminTasks).flatMap(([heading, words]) => [
    '',
    `${heading}:`,
    ...words
      .flatMap((word) => commandsBelow(commands, ['admin', word]))
      .filter(isUsual)
      .flatMap(listed),
  ]);
}

function isUsual({ usually }: Syntax): boolean {
  return usually === undefined;
}

/** Lists the commands whose tasks have a usual command. */
function otherWays(commands: readonly Syntax[]): string[] {
  const lines = commands.flatMap((command) =>
    isUsual(command) ? [] : listed({ ...command, summary: `usually: s3d ${command.usually}` }),
  );
  return lines.length === 0 ? [] : ['', 'Other ways to do the same tasks:', ...lines];
}

function listed(command: Syntax): string[] {
  const usage = `  ${usageLine(command)}`;
  return usage.length < summaryColumn - 1
    ? [usage.padEnd(summaryColumn) + command.summary]
    : [usage, ' '.repeat(summaryColumn) + command.summary];
}

function commandHelp(command: Syntax): string[] {
  const { flags = {} } = command;
  return [
    `usage: ${usageLine(command)}`,
    '',
    ...wrap(description(command)),
    ...(Object.keys(flags).length === 0 ? [] : ['', ...flagLines(flags)]),
    '',
    ...flagLines({ ...sharedFlags(command), ...outputFlags }),
  ];
}

/** Returns the summary and the details of a command as a paragraph. */
export function description({ summary, details, usually }: Syntax): string {
  const usual = usually === undefined ? [] : `The usual command for this task is 's3d ${usually}'.`;
  return [sentence(summary), usual, details ?? []].flat().join(' ');
}

export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

function flagLines(flags: Flags): string[] {
  return columns(Object.entries(flags).map(([name, flag]) => [`  ${flagText(name, flag)}`, flag.help]));
}

function wrap(text: string): string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + word.length < width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}
