import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { User } from '../../admin/users/api.ts';
import { textOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { gistOf } from '../policies/sentences.ts';
import { readableTime } from '../ui/format.ts';
import { NewPassword, newPasswordOf } from '../ui/new_password.tsx';
import type { PageProps } from '../ui/pages.tsx';
import type { Change } from './change_dialog.tsx';
import {
  allUsers,
  callOn,
  entityOf,
  isExternal,
  linkStep,
  listAll,
  nameOf,
  pageOf,
  type Entity,
} from './entities.ts';
import { NameField, picked, Picker } from './fields.tsx';
import { BucketFields, bucketSteps, giving } from './give_bucket.tsx';
import { EntityList, type Row } from './list.tsx';
import { MustChange, statusOf, UserPage } from './user.tsx';

export function Users({ session, route: { parameters } }: PageProps): VNode {
  const { admin } = session.person;
  const [id, bucket] = [parameters.get('name'), parameters.get('give')];
  if (id !== null)
    return (
      <UserPage
        session={session}
        entity={{ kind: 'user', id, account: parameters.get('account') ?? undefined }}
      />
    );
  return (
    <EntityList
      session={session}
      kind="user"
      icon="people"
      hint="Give each person or program a user. The keys in the config file have none."
      columns={admin ? ['Status', 'Groups', 'Policies', 'Keys', 'Account'] : ['Created']}
      load={async () => {
        const rows = admin
          ? (await allUsers(session)).map(rowOf)
          : (await listAll(session, 'user')).map((entity) => ({
              entity,
              cells: [readableTime(textOf(entity.element, 'CreateDate'))],
            }));
        return rows.filter(({ entity }) => !isExternal(entity));
      }}
      creation={creation(session)}
      opening={bucket === null ? undefined : giving(session, { bucket })}
    />
  );
}

function rowOf(user: User): Row {
  const policies = [
    ...(user.attached_policies ?? []).map((id) => nameOf({ kind: 'policy', id })),
    ...(user.inline_policies ?? []).map((one) => (one.name === 's3d-user-policy' ? gistOf(one) : one.name)),
    ...user.policy.map(({ bucket }) => `grant on ${bucket}`),
  ];
  return {
    entity: entityOf(user),
    cells: [
      statusOf(user),
      user.groups?.join(', ') ?? '',
      policies.join(', '),
      String(user.keys.length),
      user.account_id,
    ],
  };
}

function creation(session: Session): Change {
  return {
    title: 'New user',
    verb: 'Create',
    body: (
      <>
        <NameField max={64} />
        <Optional label="May sign in to this console with a password">
          <NewPassword />
          <MustChange />
        </Optional>
        <Optional label="May use one bucket or folder">
          <BucketFields session={session} />
        </Optional>
        <Picker session={session} kind="policy" />
        <Picker session={session} kind="group" />
        <small>
          Without a bucket, a policy or a group, the user may do nothing. You can make its keys on the next
          page.
        </small>
      </>
    ),
    steps: async (field) => {
      const entity: Entity = { kind: 'user', id: field('name') };
      const Password = newPasswordOf(field);
      const PasswordResetRequired = String(field('must_change') !== '');
      const password = {
        words: `set the password of ${entity.id}`,
        run: () => callOn(session, { entity, action: 'CreateLoginProfile', Password, PasswordResetRequired }),
      };
      return [
        { words: `create user ${entity.id}`, run: () => callOn(session, { entity, action: 'CreateUser' }) },
        ...picked(field, 'group', 'policy').map((other) => linkStep(session, [entity, other], true)),
        ...(await bucketSteps(session, [entity], field)),
        ...(Password === '' ? [] : [password]),
      ];
    },
    next: (field) => pageOf({ kind: 'user', id: field('name') }),
  };
}

function Optional(props: { readonly label: string; readonly children: ComponentChildren }): VNode {
  const [isWanted, setWanted] = useState(false);
  return (
    <>
      <label>
        <input type="checkbox" onChange={({ currentTarget }) => setWanted(currentTarget.checked)} />
        {props.label}
      </label>
      {isWanted && props.children}
    </>
  );
}
