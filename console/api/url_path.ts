/** Percent-encodes a path such as `BUCKET/KEY` for a URL, and keeps its slashes. */
export function encodePath(path: string): string {
  return path.split('/').map(encodeURIComponent).join('/');
}
