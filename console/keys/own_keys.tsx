import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { OwnKeys } from '../../admin/console/api.ts';
import type { Session } from '../api/session.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { lazy } from '../ui/lazy.tsx';
import { When } from '../ui/loaded.tsx';
import { NewPassword, newPasswordOf } from '../ui/new_password.tsx';
import { Heading, Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { KeyTable } from './key_table.tsx';

const KeyDialog = lazy(() => import('./key_dialog.tsx').then(({ KeyDialog }) => KeyDialog));
const NewKey = lazy(() => import('./key_forms.tsx').then(({ NewKey }) => NewKey));

interface DialogProps {
  readonly session: Session;
  readonly onClose: () => void;
}

/** Lets people manage their own access keys and password. */
export function Keys({ session }: { readonly session: Session }): VNode {
  const [dialog, setDialog] = useState<VNode>();
  const loaded = useLoaded(
    async (signal) => ({
      ...(await session.json<OwnKeys>('/console/keys', { signal })),
      ...({ session, base: '/console/keys' } as const),
    }),
    [],
  );
  const { value: own } = loaded;
  const onClose = (): void => {
    setDialog(undefined);
    loaded.reload();
  };
  const mayCreate = own !== undefined && own.create_refusal === undefined;
  const { admin } = session.person;
  return (
    <>
      <Heading title="My keys" hint="Access keys for your S3 clients.">
        <div class="bar actions">
          {own?.has_password === true && (
            <button onClick={() => setDialog(<ChangePassword session={session} onClose={onClose} />)}>
              Change password
            </button>
          )}
          {mayCreate && (
            <button onClick={() => setDialog(<NewKey keeper={own} onClose={onClose} />)}>New key</button>
          )}
          {(mayCreate || admin) && (
            <button
              class="primary"
              onClick={() => setDialog(<KeyDialog session={session} onClose={onClose} />)}
            >
              <Icon name="plus" />
              Key for an application
            </button>
          )}
        </div>
      </Heading>
      {own?.create_refusal !== undefined && (
        <p class="notice quiet">
          You can't make a key for yourself: <Name text={own.create_refusal} />.
        </p>
      )}
      {admin && (
        <p class="quiet">
          The keys of applications and other users are under{' '}
          <a class="link" href={hrefOf('people/keys')}>
            all keys
          </a>
          .
        </p>
      )}
      <When loaded={loaded}>
        {(keeper) =>
          (mayCreate || keeper.keys.length > 0) && (
            <KeyTable
              keeper={keeper}
              keys={keeper.keys}
              emptyHint="A key has your rights, or fewer."
              onChanged={loaded.reload}
            />
          )
        }
      </When>
      {dialog}
    </>
  );
}

function ChangePassword({ session, onClose }: DialogProps): VNode {
  const change = async (field: (name: string) => string): Promise<void> => {
    await session.changePassword({ old_password: field('old'), new_password: newPasswordOf(field) });
    onClose();
  };
  return (
    <Dialog title="Change password" onClose={onClose}>
      <Form verb="Change" onSubmit={change}>
        <label>
          Current password
          <input name="old" type="password" required autofocus autocomplete="current-password" />
        </label>
        <NewPassword />
        <small>All sessions that began with the current password end, and so do their share links.</small>
      </Form>
    </Dialog>
  );
}
