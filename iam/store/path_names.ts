/**
 * Names of users and keys. In the paths of the admin listener, clients and servers resolve the segments `.` and `..`,
 * even if they are encoded, so these are written `~.` and `~..`. No name has a tilde.
 */

/** Access key ids that can be imported. They have none of the characters that separate the fields of a signature. */
export const importableKeyId = /^[\w.@+-]{3,128}$/;
/** Secrets that can be imported or declared. */
export const importableSecret = /^[^\p{Cc}\p{Cs}]{8,256}$/u;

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
