/** Limits of a bucket. All versions count. */
export interface Quota {
  readonly maxBytes?: number;
  readonly maxObjects?: number;
  /** Whether the parts of unfinished uploads count for `maxBytes`. Default: false. */
  readonly countsUploads?: boolean;
}

/** Returns the text of a bucket's `quota` setting. Undefined if the quota has no limits. */
export function quotaText(quota: Quota): string | undefined {
  const { maxBytes, maxObjects } = quota;
  if (maxBytes === undefined && maxObjects === undefined) return undefined;
  const countsUploads = maxBytes !== undefined && quota.countsUploads === true;
  return JSON.stringify({ maxBytes, maxObjects, ...(countsUploads && { countsUploads }) });
}

export function quotaOf(setting: string): Quota {
  return JSON.parse(setting) as Quota;
}

/** Returns the bytes that count for a quota. */
export function countedBytes(
  { countsUploads }: Quota,
  { bytes, uploadBytes }: { readonly bytes: number; readonly uploadBytes: number },
): number {
  return countsUploads === true ? bytes + uploadBytes : bytes;
}
