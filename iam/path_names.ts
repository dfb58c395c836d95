/**
 * Names of users and keys in the paths of the admin listener. Clients and servers resolve the segments `.` and `..`,
 * even if they are encoded, so these are written `~.` and `~..`. No name has a tilde.
 */

export function isDotSegment(name: string): boolean {
  return name === '.' || name === '..';
}

export function toPathSegment(name: string): string {
  return isDotSegment(name) ? `~${name}` : encodeURIComponent(name);
}

/** Returns the name that a decoded parameter of a path stands for. */
export function fromPathParameter(parameter: string): string {
  return parameter.replace(/^~(?=\.\.?$)/, '');
}
