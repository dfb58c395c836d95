/** The log as a person sees it on a terminal. Pipes and files get JSON instead. */
import { isatty } from 'node:tty';
import type { LogEntry } from '../../admin/diagnostics/terms.ts';
import { fieldsText } from '../../base/text/fields_text.ts';
import { visibleLine, visibleText } from '../../base/text/visible_text.ts';
import type { TerminalLog } from '../config/flags.ts';

/** Returns whether a person reads the output. It asks the descriptors, because threads have no streams of their own. */
export function isReadByPerson(terminalLog: TerminalLog): boolean {
  return terminalLog !== 'json' && isatty(1) && isatty(2);
}

/** Returns a JSON line of the log as text, or undefined if the brief log leaves it out. */
export function terminalLine(line: string, terminalLog: TerminalLog): string | undefined {
  const entry = JSON.parse(line) as LogEntry;
  if (terminalLog === 'brief' && isRoutine(entry)) return undefined;
  const { time, level, msg, err, ...fields } = entry;
  const { message, stack } = (err ?? {}) as { readonly message?: unknown; readonly stack?: unknown };
  const clock = new Date(time).toTimeString().slice(0, 8);
  const text = [
    clock,
    level.padEnd(5),
    msg,
    ...fieldsText({ ...fields, error: message ?? err ?? fields['error'] }),
  ];
  // An error is worth a report, which needs the stack. Its first lines repeat the message.
  const frames = level === 'error' && typeof stack === 'string' ? (stack.match(/^ {4}at .*$/gm) ?? []) : [];
  return `${[visibleLine(text.join('  ')), ...frames.map(visibleText)].join('\n')}\n`;
}

/** The request log and the audit log are records that the operator has configured, so they are never left out. */
function isRoutine({ level, msg, audit }: LogEntry): boolean {
  return level === 'info' && audit === undefined && msg !== 'request' && msg !== 'identity changed';
}
