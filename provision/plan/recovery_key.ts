import type { Config } from '../../server/config/config.ts';
import {
  makeRecipients,
  recipientsFile,
  recipientsText,
  type StoreSecret,
} from '../../server/recovery_file/recipients.ts';
import { hasArgon2 } from '../../server/recovery_file/slots.ts';
import { keyLines } from '../../cmd/commands/recovery_key/key_lines.ts';
import type { Creator } from './created_paths.ts';

/** Makes the recovery key of a new store. The config's secret key is random, so it may open the recovery files too. */
export async function createRecoveryKey(
  create: Creator,
  { config, identity }: { readonly config: Config; readonly identity: StoreSecret },
): ReturnType<typeof makeRecipients> {
  const made = await makeRecipients(identity, { admins: hasArgon2() ? config.auth : [], madeMs: Date.now() });
  await create.file(recipientsFile(config), { text: recipientsText(made.recipients, identity), mode: 0o600 });
  return made;
}

export function recoveryKeyLines(recoveryKey: string): string[] {
  return [
    ...keyLines(recoveryKey),
    hasArgon2()
      ? "The config's secret access key works in its place, until you change that."
      : "The config's secret access key doesn't work in its place, because that needs Node.js 24.7 or newer.",
  ];
}
