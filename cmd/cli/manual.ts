import { flagTable } from '../../server/config/flags.ts';
import { flagText, outputFlags, sharedFlags, usageLine, type Flags, type Syntax } from './syntax.ts';
import { description, sentence } from './help.ts';

/** Returns the man page s3d(1) in roff. */
export function manPage(commands: readonly Syntax[], version: string): string {
  return [
    `.TH S3D 1 "" "s3d ${version}" "User Commands"`,
    '.nh',
    '.ad l',
    '.SH NAME',
    's3d \\- an S3-compatible object store',
    '.SH SYNOPSIS',
    '.B s3d',
    '[flags]',
    '.br',
    '.B s3d',
    'COMMAND [arguments] [flags]',
    '.SH DESCRIPTION',
    'Without a command, s3d serves S3 until it gets SIGTERM or SIGINT.',
    'Flags may have one dash or two.',
    '.SH OPTIONS',
    ...flagTable.flatMap(({ flag, value, env, help }) =>
      entry(`-${flag} ${value ?? ''}`, `${sentence(help)} Its environment variable is S3D_${env}.`),
    ),
    '.PP',
    'All commands take these flags:',
    ...flagEntries(outputFlags),
    '.SH COMMANDS',
    ...commands.flatMap((command) => {
      const flags = flagEntries({ ...command.flags, ...sharedFlags(command) });
      return [
        ...entry(usageLine(command), description(command)),
        ...(flags.length > 0 ? ['.RS', ...flags, '.RE'] : []),
      ];
    }),
    '.SH EXIT STATUS',
    '0 after success, 1 after a failure while running, and 78 if the operator must correct something.',
    'A server ends with 75 if it lacks something that may come by itself, such as a mount or its database.',
    roff('With -detailed-exit-code, 78 is split into 64 (wrong arguments), 65 (refused), 66 (not found),'),
    '69 (unreachable), 75 (try again later), 77 (access denied) and 78 (wrong configuration).',
  ].join('\n');
}

/** Returns the list of all commands in Markdown. */
export function commandReference(commands: readonly Syntax[]): string {
  const sections = commands.map((command) => {
    const flags = Object.entries(command.flags ?? {}).map(
      ([name, flag]) => `- \`${flagText(name, flag)}\`: ${flag.help}\n`,
    );
    const head = `## s3d ${command.name}\n\n\`\`\`text\n${usageLine(command)}\n\`\`\`\n\n${description(command)}\n`;
    return flags.length === 0 ? head : `${head}\n${flags.join('')}`;
  });
  return [
    '# Command reference\n',
    '<!-- Generated from cmd/commands/*/table.ts by: vitest run cmd/commands/manual.test.ts --update -->\n',
    '[The command line](cli.md) describes how commands find the store, and the flags that they all share.\n',
    ...sections,
  ].join('\n');
}

function flagEntries(flags: Flags): string[] {
  return Object.entries(flags).flatMap(([name, flag]) => entry(flagText(name, flag), sentence(flag.help)));
}

function entry(term: string, text: string): string[] {
  return ['.TP', `\\fB${roff(term.trim())}\\fR`, roff(text)];
}

function roff(text: string): string {
  return text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll("'", '\\(aq').replace(/^\./, '\\&.');
}
