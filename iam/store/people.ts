/** The users that stand for people who sign in through a provider. */
import { createHash } from 'node:crypto';
import type { DirectoryView } from './directory.ts';
import type { EntityName, ExternalIdentity } from './entities.ts';

/** A person whom a provider has vouched for. */
export interface ExternalPerson {
  readonly accountId: string;
  readonly identity: ExternalIdentity;
}

/** The fields that tell one person from another. */
export interface PersonName {
  readonly accountId: string;
  readonly identity: Pick<ExternalIdentity, 'provider' | 'subject'>;
}

/** Returns the name of the person's user. It depends on nothing that the person can choose, such as an email address. */
export function holderName({ accountId, identity }: PersonName): EntityName<'user'> {
  const hash = createHash('sha256').update(JSON.stringify([accountId, identity.provider, identity.subject]));
  return { kind: 'user', accountId, name: `sso+${hash.digest('hex').slice(0, 32)}` };
}

/** Reads `ACCOUNT:sso+HASH`, as the log of sessions has it. */
export function parseHolderName(text: string): EntityName<'user'> | undefined {
  const [, accountId, name] = /^([^:]+):(sso\+[\da-f]{32})$/.exec(text) ?? [];
  return accountId === undefined || name === undefined ? undefined : { kind: 'user', accountId, name };
}

/** Stands for a disabled person who has no keys, of whom only the hash is known. Providers give no empty subject. */
export const unknownPerson: ExternalIdentity = {
  ...{ provider: '(unknown)', subject: '', displayName: '(see the log)' },
  ...{ admin: false, policies: [], groups: [], context: {} },
};

/** The name alone counts, because the user may be an `unknownPerson`. */
export async function isDisabled(view: DirectoryView, person: PersonName): Promise<boolean> {
  return (await view.find(holderName(person)))?.disabled === true;
}
