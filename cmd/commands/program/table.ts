import type { Command } from '../../cli/command.ts';

const loadLines = {
  bash: 'Add this to ~/.bashrc: source <(s3d completion bash)',
  zsh: 'Add this to ~/.zshrc, after compinit: source <(s3d completion zsh)',
  fish: 'Add this to config.fish: s3d completion fish | source',
};

/** Commands about the program itself. */
export const programCommands: readonly Command[] = [
  ...Object.entries(loadLines).map(([shell, details]) => ({
    name: `completion ${shell}`,
    summary: `print the completion script for ${shell}`,
    details,
    load: () => import('./program.ts').then(({ completionScript }) => completionScript),
  })),
  {
    name: 'completion words',
    trailing: 'WORD...',
    summary: 'print the completions of the last word; the scripts call this',
    load: () => import('./program.ts').then(({ completeWords }) => completeWords),
  },
  {
    name: 'man',
    summary: 'print the man page; s3d man | man -l - shows it',
    load: () => import('./program.ts').then(({ man }) => man),
  },
  {
    name: 'version',
    summary: 'print the version',
    load: () => import('./program.ts').then(({ version }) => version),
  },
  {
    name: 'help',
    args: '[COMMAND...]',
    summary: 'list the commands, or explain one',
    load: () => import('./program.ts').then(({ help }) => help),
  },
];
