/** MinIO's ARN of a KMS key is this prefix and the key's name. Unlike AWS's, it has no region and no account. */
const prefix = 'arn:aws:kms:';

/** Returns MinIO's ARN for a key's name. An ID with a colon, such as an ARN, stays as it is. */
export function withKeyArn(keyId: string): string {
  return hasColon(keyId) ? keyId : prefix + keyId;
}

/** Returns the name in MinIO's ARN of a key. Any other ID stays as it is. */
export function withoutKeyArn(keyId: string): string {
  return keyId.startsWith(prefix) && !hasColon(keyId.slice(prefix.length))
    ? keyId.slice(prefix.length)
    : keyId;
}

/** The colon of a policy's variable, such as `${aws:username}`, doesn't count. */
function hasColon(text: string): boolean {
  return text.replaceAll(/\$\{[^${}]*\}/g, '').includes(':');
}
