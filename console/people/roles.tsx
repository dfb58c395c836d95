import type { VNode } from 'preact';
import { textOf } from '../api/http.ts';
import { documentOf } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { PolicySummary } from '../policies/summary.tsx';
import { counted, readableTime } from '../ui/format.ts';
import type { PageProps } from '../ui/pages.tsx';
import { Card, Facts } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { Offer, type Change, type Field } from './change_dialog.tsx';
import { Detail, type Subject } from './detail.tsx';
import { callOn, linkStep, listAll, pageOf, type Entity } from './entities.ts';
import { DescriptionField, NameField, picked, Picker, PolicyField, policyOf } from './fields.tsx';
import { Boundary, HolderPolicies } from './holder_policies.tsx';
import { EntityList } from './list.tsx';
import { Tags } from './tags.tsx';

export function Roles({ session, route }: PageProps): VNode {
  const id = route.parameters.get('name');
  if (id !== null) return <RolePage session={session} entity={{ kind: 'role', id }} />;
  return (
    <EntityList
      session={session}
      kind="role"
      icon="key"
      hint="A role has policies but no key. Those whom it trusts can assume it for some hours."
      columns={['Description', 'Longest session']}
      load={async () =>
        (await listAll(session, 'role')).map((entity) => ({
          entity,
          cells: [textOf(entity.element, 'Description'), longestOf(entity.element)],
        }))
      }
      creation={creation(session)}
    />
  );
}

function longestOf(role: Document | Element): string {
  return counted(Number(textOf(role, 'MaxSessionDuration')) / 3600, 'hour');
}

function Settings({ role = null }: { readonly role?: Document | null }): VNode {
  const current = Number(textOf(role, 'MaxSessionDuration') || 3600);
  const choices = new Set([current, ...[1, 2, 4, 8, 12].map((hours) => hours * 3600)]);
  return (
    <>
      <DescriptionField value={textOf(role, 'Description')} />
      <label>
        Longest session
        <select name="seconds">
          {[...choices]
            .sort((a, b) => a - b)
            .map((seconds) => (
              <option value={seconds} selected={seconds === current}>
                {counted(seconds / 3600, 'hour')}
              </option>
            ))}
        </select>
      </label>
    </>
  );
}

function settingsOf(field: Field): Record<'Description' | 'MaxSessionDuration', string> {
  return { Description: field('description'), MaxSessionDuration: field('seconds') };
}

function creation(session: Session): Change {
  return {
    title: 'New role',
    verb: 'Create',
    isLarge: true,
    body: (
      <>
        <NameField max={64} />
        <Settings />
        <p class="quiet">
          The trust policy says who may assume the role. Its other policies say what it may do.
        </p>
        <PolicyField session={session} kind="trust" />
        <Picker session={session} kind="policy" />
      </>
    ),
    steps: (field) => {
      const entity: Entity = { kind: 'role', id: field('name') };
      const fields = { ...settingsOf(field), AssumeRolePolicyDocument: policyOf(field) };
      return [
        {
          words: `create role ${entity.id}`,
          input: fields,
          run: () => callOn(session, { entity, action: 'CreateRole', ...fields }),
        },
        ...picked(field, 'policy').map((other) => linkStep(session, [entity, other], true)),
      ];
    },
    next: (field) => pageOf({ kind: 'role', id: field('name') }),
  };
}

function RolePage(subject: Subject): VNode {
  const { session, entity } = subject;
  const editing = (role: Document): Change => ({
    title: `Edit ${entity.id}`,
    verb: 'Save',
    body: <Settings role={role} />,
    steps: (field) => [
      { words: 'save', run: () => callOn(session, { entity, action: 'UpdateRole', ...settingsOf(field) }) },
    ],
  });
  const trusting = (initial: string): Change => ({
    title: `Who may assume ${entity.id}`,
    verb: 'Save',
    isLarge: true,
    body: <PolicyField session={session} kind="trust" initial={initial} />,
    steps: (field) => [
      {
        words: 'save',
        run: () =>
          callOn(session, { entity, action: 'UpdateAssumeRolePolicy', PolicyDocument: policyOf(field) }),
      },
    ],
  });
  return (
    <Detail
      {...subject}
      load={() => callOn(session, { entity, action: 'GetRole' })}
      actions={() => (
        <a class="button" href={hrefOf('people/check', { user: `role/${entity.id}` })}>
          Check access
        </a>
      )}
    >
      {(answer, ask) => {
        const trust = documentOf(answer, 'AssumeRolePolicyDocument');
        return (
          <>
            <Card title="About" actions={<Offer ask={ask} label="Edit" change={() => editing(answer)} />}>
              <Facts
                rows={[
                  ['ARN', textOf(answer, 'Arn')],
                  ['Description', textOf(answer, 'Description') || 'None'],
                  ['Longest session', longestOf(answer)],
                  ['Created', readableTime(textOf(answer, 'CreateDate'))],
                ]}
              />
            </Card>
            <Card
              title="Trust policy"
              hint="Who may assume the role. A change doesn't end running sessions."
              actions={<Offer ask={ask} label="Edit" change={() => trusting(trust)} />}
            >
              <PolicySummary document={trust} />
            </Card>
            <HolderPolicies {...subject} />
            <Boundary {...{ ...subject, answer, ask }} />
            <Tags {...{ ...subject, answer, ask }} />
          </>
        );
      }}
    </Detail>
  );
}
