import type { Call } from '../exchange.ts';

/**
 * Returns whether a request gets MinIO's form of a document where that differs from S3's. Both kinds of clients send the
 * same requests, so only the dialect or the user agent tells them apart. No decision about access may depend on this.
 */
export function isMinioClient({
  services,
  headers,
  isOwn,
}: Pick<Call, 'services' | 'headers' | 'isOwn'>): boolean {
  if (services.dialect().minioDocuments) return isOwn !== true;
  return services.minioReplication !== undefined && headers.get('user-agent')?.startsWith('MinIO (') === true;
}
