import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { OwnKeys, OwnNewKey } from '../../admin/console/api.ts';
import type { Session } from '../api/session.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { NewPassword, newPasswordOf } from '../ui/new_password.tsx';
import { Alert, Empty, Facts, Heading, Name, Table } from '../ui/parts.tsx';

const lifetimesDays = [1, 7, 30, 90, 365];

interface DialogProps {
  readonly session: Session;
  readonly onClose: () => void;
}

/** Lists, makes and deletes the person's own access keys, and changes their password. */
export function Keys({ session }: { readonly session: Session }): VNode {
  const [dialog, setDialog] = useState<VNode>();
  const [round, setRound] = useState(0);
  const { value, error } = useLoaded(() => session.json<OwnKeys>('/console/keys'), [round]);
  const onClose = (): void => {
    setDialog(undefined);
    setRound((count) => count + 1);
  };
  const props = { session, onClose };
  const rows = (value?.keys ?? []).map(({ access_key_id: id, disabled, description, created, expires }) => [
    <Name text={disabled ? `${id} (disabled)` : id} />,
    <Name text={description ?? ''} />,
    readableTime(created),
    expires === undefined ? 'Never' : readableTime(expires),
    <IconButton
      icon="trash"
      label={`Delete ${id}`}
      onClick={() => setDialog(<DeleteKey {...props} id={id} />)}
    />,
  ]);
  return (
    <>
      <Heading title="My keys" hint="Access keys for your S3 clients.">
        <div class="bar actions">
          {value?.has_password === true && (
            <button onClick={() => setDialog(<ChangePassword {...props} />)}>Change password</button>
          )}
          {value !== undefined && value.create_refusal === undefined && (
            <button class="primary" onClick={() => setDialog(<NewKey {...props} maxDays={value.max_days} />)}>
              <Icon name="plus" />
              New key
            </button>
          )}
        </div>
      </Heading>
      <Alert message={error} />
      {value?.create_refusal !== undefined && (
        <p class="notice quiet">
          You can't make a key here: <Name text={value.create_refusal} />.
        </p>
      )}
      {value?.keys.length === 0 && value.create_refusal === undefined && (
        <Empty icon="key" title="No keys yet" hint="A key has the same rights as you." />
      )}
      {rows.length > 0 && (
        <Table title="Access keys" columns={['ID', 'Description', 'Created', 'Expires', '']} rows={rows} />
      )}
      {dialog}
    </>
  );
}

function NewKey({
  session,
  onClose,
  maxDays,
}: DialogProps & { readonly maxDays: number | undefined }): VNode {
  const [key, setKey] = useState<OwnNewKey>();
  const create = async (field: (name: string) => string): Promise<void> => {
    const body = JSON.stringify({
      description: field('description').trim() || undefined,
      expires_s: Number(field('days')) * 86_400 || undefined,
    });
    setKey(await session.json<OwnNewKey>('/console/keys', { method: 'POST', body }));
  };
  return (
    <Dialog title="New key" onClose={onClose}>
      {key === undefined ? (
        <Form verb="Create key" onSubmit={create}>
          <label>
            Description
            <input name="description" maxLength={256} autofocus />
          </label>
          <label>
            Expires after
            <select name="days">
              <option value={0}>{maxDays === undefined ? 'Never' : counted(maxDays, 'day')}</option>
              {lifetimesDays
                .filter((days) => days < (maxDays ?? Infinity))
                .map((days) => (
                  <option value={days}>{counted(days, 'day')}</option>
                ))}
            </select>
          </label>
        </Form>
      ) : (
        <>
          <Facts
            rows={[
              ['Access key ID', key.access_key_id],
              ['Secret', key.secret_access_key],
              ['Expires', key.expires === undefined ? 'Never' : readableTime(key.expires)],
            ]}
          />
          <p class="notice warn">Save the secret now. It is shown only this once.</p>
        </>
      )}
    </Dialog>
  );
}

function DeleteKey({ session, onClose, id }: DialogProps & { readonly id: string }): VNode {
  const remove = (): Promise<void> =>
    session.send(`/console/keys/${encodeURIComponent(id)}`, { method: 'DELETE' }).then(onClose);
  return (
    <Dialog title={`Delete ${id}?`} onClose={onClose}>
      <Form verb="Delete" isDestructive onSubmit={remove}>
        <p class="quiet">Clients and share links that use this key stop working.</p>
      </Form>
    </Dialog>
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
