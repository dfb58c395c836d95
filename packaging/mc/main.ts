import { messageOf } from '../../base/text/error_causes.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { adminCommands } from './admin.ts';
import { aliasCommands } from './aliases.ts';
import { bucketCommands } from './buckets.ts';
import { parseLine, say } from './command.ts';
import { objectCommands } from './objects.ts';

const commands = [...aliasCommands, ...bucketCommands, ...objectCommands, ...adminCommands];
const args = process.argv.slice(2);

process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  // The reader, such as `grep -q`, has had enough. This is the exit code that SIGPIPE would cause.
  process.exit(141);
});

try {
  if (['--version', '-v'].includes(args.join(' '))) {
    say('mc version s3d');
  } else {
    const { command, call } = parseLine(args, commands);
    await command.run(call);
  }
} catch (error) {
  process.stderr.write(`mc: ${visibleText(messageOf(error))}\n`);
  process.exitCode = 1;
}
