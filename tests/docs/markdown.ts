/** Fenced code block in a Markdown file, with the instructions for running it from the comments before it. */
export interface Block {
  /** Word after the opening fence in lower case. Empty if there is none. */
  readonly language: string;
  readonly text: string;
  /** Number of the line on which the text begins, from 1. */
  readonly line: number;
  /** Reasons why the check can't run the block, or some of its commands. */
  readonly notRun: readonly Exception[];
  /** Folder in which to run the block, next to the clone. */
  readonly folder?: string;
  /** Mount points that the block names. The check puts empty folders of its own in their place. */
  readonly disks?: readonly string[];
  /** Whether the block continues in the shell of the previous one, whose servers are still running. */
  readonly continues: boolean;
}

export interface Exception {
  /** Beginning of the commands that are skipped. Absent: the whole block. */
  readonly command?: string;
  readonly reason: string;
}

interface Marks {
  readonly notRun: Exception[];
  folder?: string;
  disks?: string[];
  continues: boolean;
}

/**
 * Finds the fenced code blocks of a Markdown text. The lines before a block can contain these comments:
 *
 *     <!-- not run: REASON -->
 *     <!-- not run: `COMMAND`: REASON -->    skips the lines that begin with COMMAND
 *     <!-- run in: FOLDER -->                runs in a folder next to the clone, which is created if necessary
 *     <!-- disks: PATH,PATH -->              replaces these paths by empty folders
 *     <!-- continues -->                     runs in the shell of the previous block, with its servers
 *
 * @throws Error for a comment that begins like one of these but is invalid, and for a block without an end
 */
export function findBlocks(markdown: string): Block[] {
  const blocks: Block[] = [];
  const lines = markdown.split('\n');
  let marks: Marks = { notRun: [], continues: false };
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at] ?? '';
    const fence = /^( *)(`{3,}|~{3,}) *([^\s`]*)/.exec(line);
    if (fence === null) {
      const comment = /^ *<!-- *(.*?) *-->$/.exec(line)?.[1];
      if (comment !== undefined) addMark(marks, comment, at + 1);
      else if (line.trim() !== '') marks = { notRun: [], continues: false };
      continue;
    }
    const [, indent = '', marker = '', language = ''] = fence;
    const end = lines.findIndex((other, i) => i > at && other.trim().startsWith(marker));
    if (end === -1) throw new Error(`line ${at + 1}: the block has no end`);
    const text = lines
      .slice(at + 1, end)
      .map((other) => other.replace(new RegExp(`^ {0,${indent.length}}`), ''));
    blocks.push({ language: language.toLowerCase(), text: text.join('\n'), line: at + 2, ...marks });
    marks = { notRun: [], continues: false };
    at = end;
  }
  return blocks;
}

function addMark(marks: Marks, comment: string, line: number): void {
  const exception = /^not run: *(?:`([^`]+)`: *)?(\S.*)$/.exec(comment);
  const folder = /^run in: *([\w.-]+)$/.exec(comment)?.[1];
  const disks = /^disks: *(\/\S+)$/.exec(comment)?.[1];
  if (exception?.[2] !== undefined) {
    const [, command, reason] = exception;
    marks.notRun.push(command === undefined ? { reason } : { command, reason });
  } else if (folder !== undefined) marks.folder = folder;
  else if (disks !== undefined) marks.disks = disks.split(',');
  else if (comment === 'continues') marks.continues = true;
  else if (/^(not[ -]?run|run|disks|continue)\b/i.test(comment)) {
    throw new Error(
      `line ${line}: '${comment}' is none of 'not run: REASON', 'not run: \`COMMAND\`: REASON', 'run in: FOLDER', 'disks: PATH,PATH', 'continues'`,
    );
  }
}
