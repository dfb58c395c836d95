import type { Logger } from '../../base/logger.ts';
import { rememberLast } from '../../base/remember_last.ts';
import { isMainThread, threadId } from 'node:worker_threads';
import { pino } from 'pino';
import { completeRecover, recoveryDisksOf } from '../config/command_line.ts';
import type { Flags } from '../config/flags.ts';
import type { LogHistory } from './diagnostics/log_history.ts';
import { LogWriter } from './log_writer.ts';
import { isReadByPerson, terminalLine } from './terminal_log.ts';

/** In threads beside the main one, `process.stderr` has no descriptor. */
const stderrDescriptor = 2;
/** Names of fields that may contain a secret. */
const secretFields = [
  'secretAccessKey',
  'secret_access_key',
  'secret',
  'authorization',
  'headers.authorization',
];

const timeField = rememberLast((ms: number) => `,"time":"${new Date(ms).toISOString()}"`);

/**
 * Opens a logger that writes to stderr: JSON lines, or text on a terminal. Stdout is for output that users or scripts wait
 * for, such as `s3d ready ...`.
 * @param options.isShared whether several threads of the process write logs
 * @param options.history also gets every line, for `s3d admin logs`
 * @param options.configFile lets the advice to recover name the disks of an `s3d server`
 */
export function openLogger(
  { logLevel: level, terminalLog }: Pick<Flags, 'logLevel' | 'terminalLog'>,
  options: { readonly isShared?: boolean; readonly history?: LogHistory; readonly configFile?: string } = {},
): Logger & { flush(): void } {
  const writer = new LogWriter(stderrDescriptor, options);
  const isText = isReadByPerson(terminalLog);
  const disks = options.configFile === undefined ? undefined : recoveryDisksOf(options.configFile);
  const logger = pino(
    {
      level,
      base: isMainThread ? null : { thread: threadId },
      timestamp: () => timeField(Date.now()),
      formatters: { level: (label) => ({ level: label }) },
      ...(disks !== undefined && {
        serializers: {
          msg: (text: unknown) => (typeof text === 'string' ? completeRecover(text, () => disks) : text),
        },
      }),
      redact: { paths: secretFields, censor: '[secret]' },
    },
    {
      write: (line) => {
        const shown = isText ? terminalLine(line, terminalLog) : line;
        if (shown !== undefined) writer.write(shown);
        options.history?.add(line);
      },
    },
  );
  return Object.assign(logger, { flush: () => writer.flush() });
}
