/** Characters that web pages, chats and word processors put into text, and that look like ASCII or like nothing. */
const kinds: readonly (readonly [pattern: RegExp, name: string, fix: string])[] = [
  [/[\u00a0\u2007\u202f]/, 'a no-break space', 'remove it or type a plain space'],
  [/[^\P{Zs} ]/u, 'a special space', 'remove it or type a plain space'],
  [/[\p{Cf}\u2028\u2029]/u, 'an invisible character', 'remove it'],
  [/[\u2018-\u201f\u00ab\u00bb\u2033\uff02]/, 'a typographic quote', 'type " instead'],
  [/[\u2010-\u2015\u2212]/, 'a typographic dash', 'type - instead'],
  [/[\uff01-\uff5e]/, 'a full-width character', 'type it in ASCII'],
];

/**
 * Names the first such character in a text, and the fix: "a no-break space (U+00A0); remove it or ...". Nothing else of
 * the text is shown, so it may be a secret.
 */
export function pastedCharacter(text: string): string | undefined {
  for (const [character] of text.matchAll(/\P{ASCII}/gu)) {
    const kind = kinds.find(([pattern]) => pattern.test(character));
    if (kind === undefined) continue;
    const number = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
    return `${kind[1]} (U+${number}); ${kind[2]}`;
  }
  return undefined;
}

/**
 * Returns the end of a message about a syntax error: ": line 3 has a no-break space ...", or nothing if the line has no
 * trace of pasting. Strings and comments may have any character.
 */
export function pastedInLine(text: string, line: number): string {
  const whole = text.split('\n')[line - 1] ?? '';
  if (whole.startsWith('```')) return `: line ${line} has the \`\`\` of Markdown; remove it`;
  // A string that isn't closed stays, because its closing quote may be the typographic one.
  const syntax = whole.replace(/"[^"]*"|'[^']*'|#.*/g, '');
  const pasted = pastedCharacter(syntax);
  return pasted === undefined ? '' : `: line ${line} has ${pasted}`;
}

/** Adds to a message that quotes a refused value which of its characters is not what it seems. */
export function withPastedCharacter(problem: string): string {
  const pasted = pastedCharacter(problem);
  return pasted === undefined ? problem : `${problem}; it has ${pasted}`;
}
