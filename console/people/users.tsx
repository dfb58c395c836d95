import type { VNode } from 'preact';
import type { UserList } from '../../admin/users/api.ts';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Alert, Empty, Heading, Name, Table } from '../ui/parts.tsx';

/** Lists the users that were created at run time. */
export function People({ session }: { readonly session: Session }): VNode {
  const { value, error } = useLoaded(() => session.json<UserList>('/users'), []);
  const rows = (value?.users ?? []).map((user) => [
    <Name text={user.provider === undefined ? user.name : `${user.display_name ?? ''} (${user.provider})`} />,
    <Name text={user.account_id} />,
    user.admin ? 'Administrator' : 'User',
    user.keys.map((key) => (
      <p>
        {key.access_key_id}
        {key.disabled && ' (disabled)'}
      </p>
    )),
  ]);
  return (
    <>
      <Heading title="People" hint="Users created at run time. Keys in the config file are not listed." />
      <Alert message={error} />
      {value?.users.length === 0 && (
        <Empty icon="people" title="No users yet" hint="Create one with: s3d admin user add" />
      )}
      {rows.length > 0 && (
        <Table title="Users" columns={['Name', 'Account', 'Role', 'Access keys']} rows={rows} />
      )}
    </>
  );
}
