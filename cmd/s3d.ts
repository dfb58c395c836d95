import { visibleText } from '../base/text/visible_text.ts';
import { isHelpFlag } from '../server/config/arguments.ts';
import { completeCommands } from '../server/config/command_line.ts';
import { UsageError } from '../server/errors.ts';
import { refuseGarbledInput } from './cli/garbled_input.ts';
import { fromMinioArguments, isNamedMinio } from './cli/minio_name.ts';
import { requireConfig } from './commands/first_start.ts';
import { parseFlags } from '../server/config/flags.ts';
import { describeFailure, exitCodeOfServer } from '../server/process/start_failure.ts';

const versionFlags = ['-V', '-v', '-version', '--version'];

/**
 * Runs `s3d COMMAND ...`, or `s3d [flags]`, which starts a server. Each is loaded when it is run, because what a server
 * has loaded stays in its memory.
 * @returns the exit code
 */
async function main(argv: readonly string[]): Promise<number> {
  const [first = '-'] = argv;
  if (!first.startsWith('-')) return command(argv);
  if (versionFlags.includes(first)) return command(['version']);
  if (argv.some(isHelpFlag)) return command(['help']);
  const flags = parseFlags(argv, process.env);
  requireConfig(flags, argv, process.env);
  const print = (text: string): void => void process.stdout.write(text.endsWith('\n') ? text : `${text}\n`);
  return import('./commands/serve.ts').then(({ serveConfig }) => serveConfig(flags, print));
}

async function command(argv: readonly string[]): Promise<number> {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    // A store must go on without the reader of its log.
    if (argv[0] === 'server') return;
    // The reader, such as `head`, has had enough. Node ignores SIGPIPE, so this is the exit code that it would cause.
    process.exit(141);
  });
  return import('./commands/run.ts').then(({ runCommand }) => runCommand(argv, process));
}

try {
  const argv = process.argv.slice(2);
  refuseGarbledInput(argv, process.env);
  const isMinio = isNamedMinio(process.env);
  if (isMinio) process.env['S3D_DIALECT'] ||= 'minio';
  process.exitCode = await main(isMinio ? fromMinioArguments(argv) : argv);
} catch (error) {
  if (error instanceof UsageError) {
    for (const line of visibleText(completeCommands(error.message)).split('\n'))
      process.stderr.write(`s3d: ${line}\n`);
  } else {
    process.stderr.write(`s3d: ${visibleText(completeCommands(describeFailure(error)))}\n`);
  }
  process.exitCode = exitCodeOfServer(error);
}
