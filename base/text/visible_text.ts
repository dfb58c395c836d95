/**
 * Control characters except line feed and tab, marks and overrides of the writing direction, and other characters without
 * a glyph that change how the text around them looks.
 */
const invisible =
  /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\ufffb]/g;

/**
 * Replaces characters that nobody sees by `\u` and their number, as in JSON. Names and keys come from clients: they could
 * otherwise send commands to a terminal, or make `exe.gpj` look like a picture.
 */
export function visibleText(text: string): string {
  return text.replace(
    invisible,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Like `visibleText`, and replaces line feeds too, with which a name could add rows to a table. */
export function visibleLine(text: string): string {
  return visibleText(text).replaceAll('\n', '\\u000a');
}
