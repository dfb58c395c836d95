/** Formats a share from 0 to 1, such as `42%`. It rounds down, so that only the whole is `100%`. */
export function readableShare(share: number): string {
  return `${Math.floor(Math.min(Math.max(share, 0), 1) * 100)}%`;
}
