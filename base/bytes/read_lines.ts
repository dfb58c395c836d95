/**
 * Yields the lines of a text that arrives in pieces, without their line feeds.
 * @throws RangeError if an unfinished line is longer than `maxLength`
 */
export async function* readLines(pieces: AsyncIterable<string>, maxLength: number): AsyncGenerator<string> {
  let rest = '';
  for await (const piece of pieces) {
    const lines = piece.split('\n');
    lines[0] = rest + (lines[0] ?? '');
    rest = lines.pop() ?? '';
    yield* lines;
    if (rest.length > maxLength) throw new RangeError(`a line has more than ${maxLength} characters`);
  }
  if (rest !== '') yield rest;
}
