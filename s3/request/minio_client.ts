import type { Call } from '../exchange.ts';

/**
 * Returns whether a request gets MinIO's behavior where that differs from S3's. Both kinds of clients send the same
 * requests, so only the user agent tells them apart. No decision about access may depend on this.
 */
export function isMinioClient({ services, headers }: Pick<Call, 'services' | 'headers'>): boolean {
  return services.minioReplication !== undefined && headers.get('user-agent')?.startsWith('MinIO (') === true;
}
