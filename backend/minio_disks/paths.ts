const maxPathBytes = 2048;

/** Returns whether a name can be a path below a bucket's folder. MinIO refuses other keys. */
export function isPath(name: string): boolean {
  return (
    Buffer.byteLength(name) <= maxPathBytes && name.isWellFormed() && !/\/\.{0,2}\/|\0/.test(`/${name}/`)
  );
}

/** Returns whether MinIO takes a folder at the top of a disk for a bucket. */
export function isBucketName(name: string): boolean {
  return /^[a-z0-9][\w.:-]{1,61}[a-z0-9]$/i.test(name);
}
