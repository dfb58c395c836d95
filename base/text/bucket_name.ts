const addressLike = /^\d{1,3}(\.\d{1,3}){3}$/;
const reservedStarts = ['xn--', 'sthree-'];
const reservedEnds = ['-s3alias', '--ol-s3', '.mrap', '--x-s3', '--table-s3'];

/**
 * Returns the first of S3's rules for general purpose buckets that a name breaks, as a sentence. `amzn-s3-demo-` and
 * `-an` are allowed here, because they are reserved only on S3's own service.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html
 */
export function bucketNameMistake(name: string): string | undefined {
  if (/[^a-z0-9.-]/.test(name)) return 'Use only lower-case letters, digits, dots and hyphens.';
  if (name.length < 3 || name.length > 63) return 'Use 3 to 63 characters.';
  if (/^[.-]|[.-]$/.test(name)) return 'Begin and end with a letter or a digit.';
  if (/\.[.-]|-\./.test(name)) return 'A dot needs a letter or a digit on both sides.';
  if (addressLike.test(name)) return 'The name must not look like an IP address.';
  const reserved =
    reservedStarts.find((start) => name.startsWith(start)) ?? reservedEnds.find((end) => name.endsWith(end));
  return reserved === undefined ? undefined : `S3 reserves names with '${reserved}' in this place.`;
}
