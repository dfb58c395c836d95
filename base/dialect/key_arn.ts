/** MinIO's ARN of a KMS key is this prefix and the key's name. Unlike AWS's, it has no region and no account. */
const prefix = 'arn:aws:kms:';

/** Returns MinIO's ARN for a key's name. An ID with a colon, such as an ARN, stays as it is. */
export function withKeyArn(keyId: string): string {
  return keyId.includes(':') ? keyId : prefix + keyId;
}

/** Returns the name in MinIO's ARN of a key. Any other ID stays as it is. */
export function withoutKeyArn(keyId: string): string {
  return keyId.startsWith(prefix) && !keyId.includes(':', prefix.length) ? keyId.slice(prefix.length) : keyId;
}
