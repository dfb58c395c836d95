/** Finds the place of a mistake in JSON. The messages of `JSON.parse` often lack it, and quote the text, which may have secrets. */
import { pastedCharacter } from './pasted_characters.ts';

interface JsonMistake {
  /** Both numbers begin at 1. */
  readonly line: number;
  readonly column: number;
  readonly problem: string;
}

type Found = readonly [index: number, problem: string];

/** What the grammar allows next, with the words for its absence. */
const missing = {
  value: 'expected a value, such as text in double quotes',
  name: 'expected a name in double quotes',
  colon: 'expected a colon',
  comma: 'expected a comma or the closing',
  end: 'there is more text after the end',
};

const blanks = /[ \t\r\n]*/y;
const literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const escape = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;

/** Returns the first mistake, or undefined if the text is JSON. */
export function jsonMistake(text: string): JsonMistake | undefined {
  const found = scan(text);
  if (found === undefined) return undefined;
  const [index, problem] = found;
  const before = text.slice(0, index);
  return { line: before.split('\n').length, column: index - before.lastIndexOf('\n'), problem };
}

/** Returns the end of a message about text that `JSON.parse` has refused: " in line 3, column 7: expected a colon". */
export function whereJsonFails(text: string): string {
  const found = jsonMistake(text);
  return found === undefined ? '' : ` in line ${found.line}, column ${found.column}: ${found.problem}`;
}

function scan(text: string): Found | undefined {
  const closers: string[] = [];
  const afterValue = (): 'comma' | 'end' => (closers.length > 0 ? 'comma' : 'end');
  let wanted = 'value' as keyof typeof missing;
  // The start and the end of the last token.
  let [last, end] = [-1, 0];
  for (let at = skip(blanks, text, 0); at < text.length; [last, at] = [at, skip(blanks, text, end)]) {
    const [character, previous, closer] = [text.charAt(at), text.charAt(last), closers.at(-1)];
    const touchesText = previous === '"' && at === end;
    end = at + 1;
    if (character === closer && previous === ',')
      return [last, `remove the comma before the closing ${closer}`];
    if (character === closer && (wanted === 'comma' || previous === '{' || previous === '[')) {
      closers.pop();
      wanted = afterValue();
    } else if (wanted === 'comma' && character === ',') wanted = closer === '}' ? 'name' : 'value';
    else if (wanted === 'colon' && character === ':') wanted = 'value';
    else if (wanted === 'value' && (character === '{' || character === '[')) {
      closers.push(character === '{' ? '}' : ']');
      wanted = character === '{' ? 'name' : 'value';
    } else if ((wanted === 'value' || wanted === 'name') && character === '"') {
      const found = endOfString(text, at);
      if (typeof found !== 'number') return found;
      [end, wanted] = [found, wanted === 'name' ? 'colon' : afterValue()];
    } else if (wanted === 'value' && skip(literal, text, at) > at) {
      [end, wanted] = [skip(literal, text, at), afterValue()];
    } else {
      const expected = wanted === 'comma' ? `${missing.comma} ${closer}` : missing[wanted];
      return (touchesText ? falseQuote(text, last, at) : undefined) ?? [at, foreign(character) ?? expected];
    }
  }
  if (wanted === 'end') return undefined;
  return [
    end,
    last < 0 ? 'the text is empty' : `the text ends too early; a closing ${closers.at(-1)} is missing`,
  ];
}

function skip(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}

function endOfString(text: string, start: number): number | Found {
  let at = start + 1;
  while (text.charAt(at) >= ' ' && text[at] !== '"') {
    const next = text[at] === '\\' ? skip(escape, text, at) : at + 1;
    if (next === at) return [at, 'write a backslash as \\\\'];
    at = next;
  }
  if (text[at] === '"') return at + 1;
  if (!'\r\n'.includes(text.charAt(at)))
    return [at, 'text in quotes must not have a tab or another control character'];
  return falseQuote(text, start, at) ?? [at, 'a closing " is missing'];
}

/** Finds a typographic quote that was meant to close a string, which therefore goes on too far. */
function falseQuote(text: string, start: number, end: number): Found | undefined {
  const found = /[\u201c-\u201f]/.exec(text.slice(start, end));
  return found === null ? undefined : [start + found.index, `this is ${pastedCharacter(found[0])}`];
}

/** Names a character that comes from pasting, or from another format. */
function foreign(character: string): string | undefined {
  if (character === '/' || character === '#') return 'JSON has no comments, and text needs double quotes';
  if (character === '`') return 'remove the ``` of Markdown';
  const pasted = pastedCharacter(character);
  return pasted === undefined ? undefined : `this is ${pasted}`;
}
