import type { DescribedEncryption } from '../../../admin/encryption/api.ts';
import { exitCodes } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { columns } from '../../cli/columns.ts';
import { AdminClient } from '../client/admin_client.ts';

/** `s3d admin encryption`. */
export async function showEncryption(call: Call): Promise<number> {
  const status = await (await AdminClient.open(call)).call('GET /encryption');
  const rows = status.keys.map((key) => [
    key.id,
    key.use === 'rest' ? 'SSE-S3' : 'SSE-KMS',
    key.vault_key === null ? key.fingerprint : `vault:${key.vault_key} version ${key.vault_version ?? '-'}`,
    key.state,
  ]);
  call.output.listing(status, [
    `active key: ${status.active}`,
    ...(rows.length === 0 ? [] : columns([['ID', 'USE', 'KEY', 'STATE'], ...rows])),
    ...status.problems,
    verdictOf(status),
  ]);
  return status.settled ? exitCodes.ok : exitCodes.failure;
}

function verdictOf({ settled, keys }: DescribedEncryption): string {
  if (settled) return 'No rotation is left to do. Only backups can need keys that are not listed.';
  return keys.some(({ state }) => state === 'old')
    ? "Keep the old keys: their rotation is not done. 's3d admin jobs' shows its progress."
    : 'Keep all keys until these problems are solved.';
}
