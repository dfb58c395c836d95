import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { UserKey } from '../../admin/users/api.ts';
import type { Session } from '../api/session.ts';
import { useJson } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { When } from '../ui/loaded.tsx';
import { Heading } from '../ui/parts.tsx';
import { KeyTable } from './key_table.tsx';

const KeyDialog = lazy(() => import('./key_dialog.tsx').then(({ KeyDialog }) => KeyDialog));
const NewKey = lazy(() => import('./key_forms.tsx').then(({ NewKey }) => NewKey));

interface KeyList {
  readonly keys: readonly UserKey[];
}

/** Lets an administrator manage the keys of one user, who is named `ACCOUNT:NAME`. */
export function UserKeys({ session, user }: { readonly session: Session; readonly user: string }): VNode {
  const loaded = useJson<KeyList>(session, '/keys');
  const [isAdding, setAdding] = useState(false);
  const keeper = { session, base: '/keys' } as const;
  const close = (): void => {
    setAdding(false);
    loaded.reload();
  };
  return (
    <>
      <When loaded={loaded}>
        {({ keys }) => (
          <KeyTable
            keeper={keeper}
            keys={keys.filter((key) => `${key.account_id}:${key.user}` === user)}
            emptyHint="A program needs a key to act as this user."
            onChanged={loaded.reload}
          >
            <button onClick={() => setAdding(true)}>
              <Icon name="plus" />
              New key
            </button>
          </KeyTable>
        )}
      </When>
      {isAdding && <NewKey keeper={keeper} user={user} onClose={close} />}
    </>
  );
}

/** Page with the keys of all users. */
export function AllKeys({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<KeyList>(session, '/keys');
  const [isAdding, setAdding] = useState(false);
  const close = (): void => {
    setAdding(false);
    loaded.reload();
  };
  return (
    <>
      <Heading title="Keys" hint="The access keys of all users, except those of the config file.">
        <div class="bar actions">
          <button class="primary" onClick={() => setAdding(true)}>
            <Icon name="plus" />
            Key for an application
          </button>
        </div>
      </Heading>
      <When loaded={loaded}>
        {({ keys }) => (
          <KeyTable
            keeper={{ session, base: '/keys' }}
            keys={keys}
            showsUser
            emptyHint="Give each application a key of its own."
            onChanged={loaded.reload}
          />
        )}
      </When>
      {isAdding && <KeyDialog session={session} onClose={close} />}
    </>
  );
}
