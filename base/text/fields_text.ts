/** Quotes a name if a space, a quote or a line feed in it could make it look like several fields or lines. */
export function word(text: string): string {
  return /^[^\s"]+$/.test(text) ? text : JSON.stringify(text);
}

/** Writes fields as `name=value`, without those that are undefined. */
export function fieldsText(fields: Readonly<Record<string, unknown>>): string[] {
  return Object.entries(fields).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${typeof value === 'string' ? word(value) : JSON.stringify(value)}`,
  );
}
