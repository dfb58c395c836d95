const exactFormat = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** Formats a time with its seconds, which tell versions apart. */
export function exactTime(text: string): string {
  return exactFormat.format(Date.parse(text));
}

/** Returns the value of a `datetime-local` field for a time. */
export function localTime(timeMs: number): string {
  return new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
