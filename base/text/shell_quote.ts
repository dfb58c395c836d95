/** Returns the text as one word of a POSIX shell. It is quoted only if the shell would otherwise change it. */
export function shellQuote(text: string): string {
  if (/^[A-Za-z0-9_./:,@%+=-]+$/.test(text)) return text;
  return `'${text.replaceAll("'", "'\\''")}'`;
}

/** Puts quotes around a command that is part of a sentence. */
export function inText(command: string): string {
  return command.includes("'") ? `\`${command}\`` : `'${command}'`;
}
