/** Returns a DN in lower case, without the spaces that people write after commas, and with one form of escapes. */
export function normalDn(dn: string): string {
  const hex = (one: string): string => `\\${one.charCodeAt(0).toString(16)}`;
  return dn
    .replace(/\\([ "#+,;<=>\\])/g, (_, one: string) => hex(one))
    .split(/([,=])/)
    .map((part) => part.trim().toLowerCase())
    .join('');
}
