export interface Flag {
  /** Name of the value in help texts, such as `FILE`. A flag without it is a switch. */
  readonly value?: string;
  readonly help: string;
  readonly required?: true;
  readonly multiple?: true;
  /** The only values that are accepted. */
  readonly choices?: readonly string[];
}

export type Flags = Readonly<Record<string, Flag>>;

/** How a command is called. Parsing, help, shell completion, the man page and docs/reference/commands.md all come from this. */
export interface Syntax {
  /** The words after `s3d`, such as `admin node add`. */
  readonly name: string;
  /** Positional arguments: `NAME` is required, `[NAME]` is optional, and `NAME...` may be repeated. */
  readonly args?: string;
  /** What follows `--`, for a command that runs another program. */
  readonly trailing?: string;
  /** What the command does, as one line without a period. */
  readonly summary: string;
  /** Further sentences for the command's own help. */
  readonly details?: string;
  /** The name of the usual command for this task, if that is another one. Lists then show this one apart. */
  readonly usually?: string;
  readonly flags?: Flags;
  /** Flags that it shares with many others, such as those that find the store. Usage lines leave them out. */
  readonly shared?: Flags;
  /** Flags that earlier versions accepted without using them. Scripts may pass them, so they only cause a warning. */
  readonly ignored?: Flags;
}

/** Flags of every command. */
export const outputFlags: Flags = {
  json: { help: 'print results and errors as JSON, one object on each line; implies -detailed-exit-code' },
  'detailed-exit-code': { help: 'tell the kind of an error by the exit code, instead of 78 for all' },
};

/** Returns all flags that have an effect on a command. */
export function flagsOf(command: Syntax): Flags {
  return { ...command.flags, ...sharedFlags(command), ...outputFlags };
}

/** Returns the shared flags that the command doesn't describe in its own words. */
export function sharedFlags({ flags = {}, shared = {} }: Syntax): Flags {
  return Object.fromEntries(Object.entries(shared).filter(([name]) => !Object.hasOwn(flags, name)));
}

/** Returns a flag as users write it, such as `-config FILE`. */
export function flagText(name: string, { value }: Flag): string {
  return value === undefined ? `-${name}` : `-${name} ${value}`;
}

/** Returns the line that shows how a command is called. */
export function usageLine({ name, args, flags = {}, trailing }: Syntax): string {
  const words = Object.entries(flags).map(([key, flag]) =>
    flag.required ? flagText(key, flag) : `[${flagText(key, flag)}]`,
  );
  return ['s3d', name, args ?? [], words, trailing === undefined ? [] : ['--', trailing]].flat().join(' ');
}

/** Returns the commands whose names begin with these words. */
export function commandsBelow<Row extends Syntax>(commands: readonly Row[], words: readonly string[]): Row[] {
  return commands.filter(({ name }) => words.every((word, at) => name.split(' ')[at] === word));
}

/** Returns the words that can follow these in the name of a command. */
export function nextWords(commands: readonly Syntax[], words: readonly string[]): string[] {
  return [
    ...new Set(commandsBelow(commands, words).flatMap(({ name }) => name.split(' ')[words.length] ?? [])),
  ];
}
