import type { VNode } from 'preact';
import { textOf } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { readableTime } from '../ui/format.ts';
import type { PageProps } from '../ui/pages.tsx';
import { Alert } from '../ui/parts.tsx';
import type { Change } from './change_dialog.tsx';
import { Detail } from './detail.tsx';
import { callOn, linkStep, listAll, pageOf, type Entity } from './entities.ts';
import { NameField, picked, Picker } from './fields.tsx';
import { HolderPolicies } from './holder_policies.tsx';
import { Links } from './links.tsx';
import { EntityList } from './list.tsx';

const disabledNotice =
  "This group is disabled, so its members are denied everything. Enable it with 'mc admin group enable'.";

export function Groups({ session, route }: PageProps): VNode {
  const id = route.parameters.get('name');
  if (id === null) {
    return (
      <EntityList
        session={session}
        kind="group"
        icon="people"
        hint="Each member of a group has the group's policies."
        columns={['Status', 'Created']}
        load={async () =>
          (await listAll(session, 'group')).map((entity) => ({
            entity,
            cells: [
              isDisabled(entity.element) ? 'Disabled' : 'Enabled',
              readableTime(textOf(entity.element, 'CreateDate')),
            ],
          }))
        }
        creation={creation(session)}
      />
    );
  }
  const entity: Entity = { kind: 'group', id };
  return (
    <Detail
      {...{ session, entity }}
      load={() => callOn(session, { entity, action: 'GetGroup', MaxItems: '1' })}
    >
      {(answer) => (
        <>
          <Alert message={isDisabled(answer) ? disabledNotice : undefined} />
          <HolderPolicies {...{ session, entity }} />
          <Links
            {...{ session, entity }}
            relation="members"
            among={['user']}
            title="Members"
            hint="People whom a sign-in rule gives this group are not listed."
          />
        </>
      )}
    </Detail>
  );
}

function isDisabled(group: Document | Element): boolean {
  return textOf(group, 'Disabled') === 'true';
}

function creation(session: Session): Change {
  return {
    title: 'New group',
    verb: 'Create',
    body: (
      <>
        <NameField />
        <Picker session={session} kind="policy" />
        <Picker session={session} kind="user" />
      </>
    ),
    affects: (field) => picked(field, 'user'),
    steps: (field) => {
      const entity: Entity = { kind: 'group', id: field('name') };
      return [
        { words: `create group ${entity.id}`, run: () => callOn(session, { entity, action: 'CreateGroup' }) },
        ...picked(field, 'policy', 'user').map((other) => linkStep(session, [entity, other], true)),
      ];
    },
    next: (field) => pageOf({ kind: 'group', id: field('name') }),
  };
}
