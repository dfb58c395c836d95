import type { VNode } from 'preact';
import type { PolicyCheck } from '../../admin/account/policy_api.ts';
import { textOf } from '../api/http.ts';
import { documentOf, iam, iamList } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { PolicySummary } from '../policies/summary.tsx';
import { Code } from '../ui/code.tsx';
import { readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Card, Facts } from '../ui/parts.tsx';
import { EntityLink, Lines, LoadedCard } from './cards.tsx';
import { Offer, type Ask, type Change } from './change_dialog.tsx';
import { Detail, type Subject } from './detail.tsx';
import { callOn, fieldOf, isBuiltIn, linkedTo, listAll, nameOf, pageOf, type Step } from './entities.ts';
import { DescriptionField, NameField, PolicyField, policyOf } from './fields.tsx';
import { Links } from './links.tsx';
import { EntityList } from './list.tsx';
import { Tags } from './tags.tsx';

const maxVersions = 5;

interface Known {
  readonly answer: Document;
  readonly document: string;
  /** The newest comes first. */
  readonly versions: readonly {
    readonly id: string;
    readonly created: string;
    readonly isDefault: boolean;
  }[];
}

export function Policies({ session, route }: PageProps): VNode {
  const id = route.parameters.get('name');
  if (id !== null) return <PolicyPage session={session} entity={{ kind: 'policy', id }} />;
  return (
    <EntityList
      session={session}
      kind="policy"
      icon="policy"
      hint="A policy allows or denies actions. It takes effect when you attach it to a user, group or role."
      columns={['Kind', 'Attached to', 'Changed']}
      load={async () =>
        (await listAll(session, 'policy')).map((entity) => {
          const count = textOf(entity.element, 'AttachmentCount');
          const changed = readableTime(textOf(entity.element, 'UpdateDate'));
          return { entity, cells: isBuiltIn(entity) ? ['Built-in', count, ''] : ['Own', count, changed] };
        })
      }
      creation={creation(session)}
    />
  );
}

function creation(session: Session, initial?: string): Change {
  return {
    title: 'New policy',
    verb: 'Create',
    isLarge: true,
    body: (
      <>
        <NameField />
        <DescriptionField />
        <PolicyField session={session} kind="identity" initial={initial} />
      </>
    ),
    steps: (field) => {
      const fields = {
        PolicyName: field('name'),
        Description: field('description') || undefined,
        PolicyDocument: policyOf(field),
      };
      return [{ words: 'create', run: () => iam(session, 'CreatePolicy', fields) }];
    },
    next: (field) =>
      pageOf({ kind: 'policy', id: `arn:aws:iam::${session.person.account_id}:policy/${field('name')}` }),
  };
}

async function readVersion({ session, entity }: Subject, VersionId: string): Promise<string> {
  return documentOf(await callOn(session, { entity, action: 'GetPolicyVersion', VersionId }), 'Document');
}

async function read(subject: Subject): Promise<Known> {
  const { session, entity } = subject;
  const answer = await callOn(session, { entity, action: 'GetPolicy' });
  const [document, members] = await Promise.all([
    readVersion(subject, textOf(answer, 'DefaultVersionId')),
    iamList(session, {
      action: 'ListPolicyVersions',
      fields: fieldOf(entity),
      selector: 'Versions > member',
    }),
  ]);
  const versions = members.map((one) => ({
    id: textOf(one, 'VersionId'),
    created: textOf(one, 'CreateDate'),
    isDefault: textOf(one, 'IsDefaultVersion') === 'true',
  }));
  return { answer, document, versions };
}

function versionRemoval({ session, entity }: Subject, VersionId: string): Step {
  return {
    words: `delete version ${VersionId}`,
    run: () => callOn(session, { entity, action: 'DeletePolicyVersion', VersionId }),
  };
}

function editing(subject: Subject, { document, versions }: Known): Change {
  const { session, entity } = subject;
  const oldest = versions.length < maxVersions ? undefined : versions.findLast(({ isDefault }) => !isDefault);
  return {
    title: `Edit ${nameOf(entity)}`,
    verb: 'Save',
    isLarge: true,
    body: (
      <>
        <PolicyField session={session} kind="identity" initial={document} replaces={entity.id} />
        {oldest && (
          <label class="warn">
            <input type="checkbox" required />
            Delete the oldest version, {oldest.id}, because a policy keeps only {maxVersions}
          </label>
        )}
      </>
    ),
    affects: () => [entity],
    steps: async (field) => {
      const PolicyDocument = policyOf(field);
      const save = {
        words: 'save the new version',
        run: () =>
          callOn(session, { entity, action: 'CreatePolicyVersion', PolicyDocument, SetAsDefault: 'true' }),
      };
      if (oldest === undefined) return [save];
      // No version may go for a document that is then refused.
      const draft = { kind: 'identity', document: PolicyDocument };
      const { findings } = await session.post<PolicyCheck>('/account/policies/check', draft);
      const mistake = findings.find(({ severity }) => severity === 'error');
      if (mistake !== undefined) throw new Error(`Line ${mistake.line}: ${mistake.message}`);
      return [versionRemoval(subject, oldest.id), save];
    },
  };
}

function PolicyPage(subject: Subject): VNode {
  const { session, entity } = subject;
  const isOwn = !isBuiltIn(entity);
  return (
    <Detail
      {...subject}
      load={() => read(subject)}
      needs="iam:GetPolicy, iam:GetPolicyVersion and iam:ListPolicyVersions"
      actions={(known, ask) => (
        <>
          {isOwn && <Offer ask={ask} label="Edit" change={() => editing(subject, known)} />}
          <Offer ask={ask} label="Duplicate" change={() => creation(session, known.document)} />
        </>
      )}
    >
      {({ answer, document, versions }, ask) => (
        <>
          <Card title="In plain words">
            <PolicySummary document={document} />
            <Facts
              rows={[
                ['Description', textOf(answer, 'Description') || 'None'],
                ['ARN', entity.id],
              ]}
            />
          </Card>
          <Card title="Document">
            <Code label="JSON" text={document} />
          </Card>
          <Links
            {...subject}
            relation="holders"
            among={['user', 'group', 'role']}
            title="Attached to"
            hint="Sign-in rules can give it to people too."
          />
          {textOf(answer, 'PermissionsBoundaryUsageCount') !== '0' && (
            <LoadedCard
              session={session}
              title="Permissions boundary of"
              needs="iam:ListEntitiesForPolicy"
              load={() => linkedTo(session, entity, 'bounded')}
            >
              {(holders) => <Lines items={holders}>{(holder) => <EntityLink entity={holder} />}</Lines>}
            </LoadedCard>
          )}
          {isOwn && <Versions {...{ ...subject, versions, ask }} />}
          {isOwn && <Tags {...{ ...subject, answer, ask }} />}
        </>
      )}
    </Detail>
  );
}

function Versions({
  versions,
  ask,
  ...subject
}: Subject & Pick<Known, 'versions'> & { readonly ask: Ask }): VNode {
  const { session, entity } = subject;
  const restoring = (VersionId: string): Change => ({
    title: `Version ${VersionId}`,
    verb: 'Use this version',
    isLarge: true,
    body: <VersionText subject={subject} id={VersionId} />,
    affects: () => [entity],
    steps: () => [
      {
        words: 'restore',
        run: () => callOn(session, { entity, action: 'SetDefaultPolicyVersion', VersionId }),
      },
    ],
  });
  const removal = (id: string): Change => ({
    title: `Delete version ${id}`,
    verb: 'Delete',
    confirmation: id,
    body: <p>This version is not in use, so nobody's rights change.</p>,
    steps: () => [versionRemoval(subject, id)],
  });
  return (
    <Card title="Versions" hint={`Each edit makes one, and up to ${maxVersions} are kept.`}>
      <Lines items={versions}>
        {({ id, created, isDefault }) => (
          <>
            <span class="grow">
              {id} <small>{readableTime(created)}</small>
            </span>
            {isDefault ? (
              <Badge tone="good">In use</Badge>
            ) : (
              <>
                <IconButton
                  icon="history"
                  label={`View or restore ${id}`}
                  onClick={() => ask(restoring(id))}
                />
                <IconButton icon="trash" label={`Delete ${id}`} onClick={() => ask(removal(id))} />
              </>
            )}
          </>
        )}
      </Lines>
    </Card>
  );
}

function VersionText({ subject, id }: { readonly subject: Subject; readonly id: string }): VNode {
  return (
    <When loaded={useLoaded(() => readVersion(subject, id), [id])} needs="iam:GetPolicyVersion">
      {(text) => <Code label="JSON" text={text} />}
    </When>
  );
}
