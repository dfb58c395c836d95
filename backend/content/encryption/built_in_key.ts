import { createHmac } from 'node:crypto';
import { KeyringError } from './errors.ts';
import type { RingKey } from './keyring.ts';
import { fingerprintOf } from './wrapping.ts';

/** No key file can give a key this ID. */
export const builtInKeyId = '(cluster secret)';

/**
 * Returns the master key of a store without configured keys. It is derived, and not stored in the metadata, so that
 * gateways needn't agree on it and a restore of the metadata can't replace it. Stored content depends on the label.
 */
export function builtInKey(clusterSecret: Uint8Array): RingKey {
  const material = createHmac('sha256', clusterSecret).update('s3d master key v1').digest();
  return { id: builtInKeyId, material, fingerprint: fingerprintOf(material) };
}

export function wrongClusterSecret(): KeyringError {
  return new KeyringError(
    'wrong-key',
    'cluster.secret_file',
    'stored content is encrypted under a cluster secret that this process does not have; put the earlier one back',
  );
}
