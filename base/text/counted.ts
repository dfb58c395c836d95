/** Returns a number with the words that agree with it, such as `1 host` or `2 hosts`. */
export function counted(count: number, singular: string, plural = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : plural}`;
}
