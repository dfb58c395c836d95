import type { Hono } from 'hono';
import type { KeyStatus } from '../../backend/content/encryption/key_status.ts';
import { placeInVault } from '../../backend/content/encryption/vault_keys.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv } from '../options.ts';
import { encryption as api } from './api.ts';

export function encryptionRoutes(source: { readonly status: () => Promise<KeyStatus> }): Hono<AdminEnv> {
  const router = new Router(api);

  router.serve('GET /encryption', async () => {
    const { active, keys, problems } = await source.status();
    return {
      active,
      keys: keys.map((key) => ({
        id: key.id,
        use: key.use,
        fingerprint: Buffer.from(key.fingerprint).toString('hex'),
        vault_key: key.vaultKey ?? null,
        vault_version: placeInVault(key)?.version ?? null,
        state: key.standing,
      })),
      problems: [...problems],
      settled: problems.length === 0 && keys.every(({ standing }) => standing === 'current'),
    };
  });
  return router;
}
