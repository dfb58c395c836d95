/** Strings and structural characters of JSON. What lies between them (numbers, literals, blanks) doesn't matter here. */
const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:]/g;

/**
 * Returns the first name that an object of a JSON text has twice, or undefined if there is none. `JSON.parse` keeps only
 * the last of them, so a part of what somebody wrote would have no effect.
 * @param text valid JSON: `JSON.parse` has accepted it.
 */
export function repeatedName(text: string): string | undefined {
  // The names of each open object; an open array has none.
  const open: Set<string>[] = [];
  let lastString = '';
  for (const [found] of text.matchAll(token)) {
    if (found === '{' || found === '[') open.push(new Set());
    else if (found === '}' || found === ']') open.pop();
    else if (found !== ':') lastString = found;
    else {
      // The same name can be written in several ways, such as "a" and "\u0061".
      const name = JSON.parse(lastString) as string;
      const names = open.at(-1);
      if (names?.has(name) === true) return name;
      names?.add(name);
    }
  }
  return undefined;
}
