import { parse } from 'smol-toml';
import { staticAccounts } from '../../../auth/static_credentials.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { memoryDirectory, testActor } from '../../../iam/testing/memory_directory.ts';
import type { S3AppOptions } from '../../../s3/app.ts';
import { alice, bob, openHarness } from '../../../s3/testing/harness.ts';
import { applyDeclaration, type ApplyOptions } from '../apply.ts';
import { parseDeclaration } from '../declaration.ts';

/** Returns the S3 app and the directory of one gateway in memory. `apply` takes TOML, and calls as alice. */
export async function openStore(app: Partial<S3AppOptions> = {}) {
  const identities = memoryDirectory({ configured: [alice, bob] });
  const { directory, credentials } = identities;
  const notifications = new Map([['hook', 'webhook']]);
  const s3 = await openHarness({
    credentials,
    accounts: staticAccounts([alice, bob]),
    notifications,
    ...app,
  });
  const caller = {
    s3: s3.app,
    credential: alice,
    client: { address: '127.0.0.1', scheme: 'https', tls: undefined },
  } as const;
  const apply = async (text: string, options: Partial<ApplyOptions> = {}) =>
    applyDeclaration(parseDeclaration(parse(text)), {
      ...{ caller, directory, actor: testActor, logger: quietLogger, configured: [] },
      ...{ prune: false, isDryRun: false, beforeStep: () => undefined, ...options },
    });
  return { ...identities, s3, caller, apply };
}
