import { flagsOf, nextWords, type Syntax } from '../../cli/syntax.ts';
import { findCommand } from '../../cli/parse.ts';
import { serverFlags } from '../shared_flags.ts';

/** Scripts that ask the program itself, so that they never get out of date. With no answer, they complete file names. */
export const completionScripts: ReadonlyMap<string, string> = new Map([
  [
    'bash',
    `_s3d() {
  local IFS=$'\\n'
  COMPREPLY=($("\${COMP_WORDS[0]}" completion words -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2> /dev/null))
}
complete -o default -F _s3d s3d`,
  ],
  [
    'zsh',
    `#compdef s3d
_s3d() {
  local -a found
  found=(\${(f)"$("$words[1]" completion words -- "\${(@)words[2,CURRENT]}" 2> /dev/null)"})
  if (( $#found )); then compadd -a found; else _files; fi
}
if [ "$funcstack[1]" = _s3d ]; then _s3d "$@"; else compdef _s3d s3d; fi`,
  ],
  [
    'fish',
    `function __s3d_words
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -l found ($words[1] completion words -- $words[2..-1] "$current" 2> /dev/null)
  if set -q found[1]; printf '%s\\n' $found; else; __fish_complete_path "$current"; end
end
complete -c s3d -f -a '(__s3d_words)'`,
  ],
]);

/** Returns the completions of the last word of a command line, which is given without `s3d`. */
export function completions(commands: readonly Syntax[], words: readonly string[]): string[] {
  const typed = words.at(-1) ?? '';
  const before = words.slice(words[0] === 'help' && words.length > 1 ? 1 : 0, -1);
  return candidates(commands, before, typed).filter((word) => word.startsWith(typed));
}

function candidates(
  commands: readonly Syntax[],
  before: readonly string[],
  typed: string,
): readonly string[] {
  if (before.includes('--')) return [];
  const isServer = (before[0] ?? typed).startsWith('-');
  const { command, group, next } = findCommand(commands, before);
  const flags = isServer ? serverFlags : command === undefined ? {} : flagsOf(command);
  const [, previous] =
    Object.entries(flags).find(([name]) => [`-${name}`, `--${name}`].includes(before.at(-1) ?? '')) ?? [];
  if (previous?.value !== undefined) return previous.choices ?? [];
  const dashes = typed.startsWith('--') ? '--' : '-';
  if (typed.startsWith('-')) return [...Object.keys(flags), 'help'].map((name) => dashes + name);
  return isServer || next !== undefined ? [] : nextWords(commands, group);
}
