import { decodeForm } from '../http/percent.ts';

const versionParameter = '?versionId=';

/**
 * Splits the value of `x-amz-copy-source`. The operation and the policy check both use this function, so they never see
 * two different sources.
 * @returns the decoded `path` without its first slash: `bucket/key`; and the decoded version ID, if there is one.
 * @throws S3Error InvalidURI if the percent-encoding is invalid.
 */
export function splitCopySource(text: string): {
  readonly path: string;
  readonly versionId: string | undefined;
} {
  const at = text.lastIndexOf(versionParameter);
  const path = at < 0 ? text : text.slice(0, at);
  return {
    // The slash between bucket and key may be encoded too, because some clients encode the whole value.
    path: decodeForm(path).replace(/^\//, ''),
    versionId: at < 0 ? undefined : decodeForm(text.slice(at + versionParameter.length)),
  };
}
