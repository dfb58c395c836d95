/** The limit also ends a chain of causes that is a cycle. */
const maxErrors = 8;

/** Returns the message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns an error and its causes, from the outermost. Empty if the value is no error. */
export function causesOf(error: unknown): Error[] {
  const chain: Error[] = [];
  for (let cause = error; cause instanceof Error && chain.length < maxErrors; cause = cause.cause)
    chain.push(cause);
  return chain;
}

/** Returns the messages of a chain of errors as one line, without those that an outer message already contains. */
export function joinMessages(chain: readonly Error[]): string {
  const texts = chain.map(({ message }) => message);
  return texts.filter((text, at) => !texts.slice(0, at).some((outer) => outer.includes(text))).join(': ');
}
