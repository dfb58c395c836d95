/** The cards for the policies of a user, a group or a role. */
import type { VNode } from 'preact';
import { textOf } from '../api/http.ts';
import { documentOf } from '../api/iam.ts';
import { useAction } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { Alert, Card, Name } from '../ui/parts.tsx';
import { EntityLink, Lines, LoadedCard } from './cards.tsx';
import { Offer, type Ask, type Change } from './change_dialog.tsx';
import type { Described, Subject } from './detail.tsx';
import { callOn, inlineNames, kinds, type Entity } from './entities.ts';
import { NameField, picked, Picker, PolicyField, policyOf } from './fields.tsx';
import { giving } from './give_bucket.tsx';
import { Links } from './links.tsx';

/** The attached and the inline policies. */
export function HolderPolicies({ session, entity }: Subject): VNode {
  const { kind, id } = entity;
  const opening = useAction();
  const affects = (): Entity[] => [entity];
  const editing = (stored?: { readonly name: string; readonly document: string }): Change => ({
    title: stored === undefined ? 'New inline policy' : `Edit ${stored.name}`,
    verb: 'Save',
    isLarge: true,
    body: (
      <>
        {stored === undefined && <NameField />}
        <PolicyField
          session={session}
          kind="identity"
          initial={stored?.document}
          user={{ user: id, role: `role/${id}`, group: '', policy: '' }[kind]}
          replaces={stored && `inline policy '${stored.name}' of ${kind} '${id}'`}
        />
      </>
    ),
    affects,
    steps: async (field) => {
      const [PolicyName, PolicyDocument] = [stored?.name ?? field('name'), policyOf(field)];
      const taken = stored === undefined ? await inlineNames(session, entity) : [];
      if (taken.some((name) => name.toLowerCase() === PolicyName.toLowerCase()))
        throw new Error(`There is an inline policy ${PolicyName} already. Choose another name.`);
      return [
        {
          words: 'save',
          run: () => callOn(session, { entity, action: 'Put*Policy', PolicyName, PolicyDocument }),
        },
      ];
    },
  });
  const open = async (name: string, ask: Ask): Promise<void> => {
    const answer = await callOn(session, { entity, action: 'Get*Policy', PolicyName: name });
    ask(editing({ name, document: documentOf(answer, 'PolicyDocument') }));
  };
  const removal = (PolicyName: string): Change => ({
    title: `Delete ${PolicyName}`,
    verb: 'Delete',
    confirmation: PolicyName,
    body: <p>The document is lost, and its rights and restrictions end within five seconds.</p>,
    affects,
    steps: () => [
      { words: 'delete', run: () => callOn(session, { entity, action: 'Delete*Policy', PolicyName }) },
    ],
  });
  return (
    <>
      <Links
        {...{ session, entity }}
        relation="policies"
        among={['policy']}
        title="Attached policies"
        hint="Policies that others can have too."
      />
      <LoadedCard
        session={session}
        title="Inline policies"
        hint={`Policies for this ${kind} alone.`}
        needs={`iam:List${kinds[kind].word}Policies`}
        load={() => inlineNames(session, entity)}
        actions={(_, ask) => (
          <>
            <Offer ask={ask} label="Give a bucket" change={() => giving(session, { entity })} />
            <Offer ask={ask} label="Write one" change={editing} />
          </>
        )}
      >
        {(names, ask) => (
          <>
            <Lines items={names}>
              {(name) => (
                <>
                  <span class="grow">
                    <Name text={name} />
                  </span>
                  <IconButton
                    icon="edit"
                    label={`Edit ${name}`}
                    onClick={() => opening.run(() => open(name, ask))}
                  />
                  <IconButton icon="trash" label={`Delete ${name}`} onClick={() => ask(removal(name))} />
                </>
              )}
            </Lines>
            <Alert message={opening.error} />
          </>
        )}
      </LoadedCard>
    </>
  );
}

export function Boundary({ session, entity, answer, ask }: Described): VNode {
  const id = textOf(answer, 'PermissionsBoundaryArn');
  const affects = (): Entity[] => [entity];
  const choice: Change = {
    title: 'Permissions boundary',
    verb: 'Save',
    body: (
      <>
        {entity.kind === 'user' && <p class="quiet">A user with a boundary can't act as an administrator.</p>}
        <Picker session={session} kind="policy" isSingle />
      </>
    ),
    affects,
    steps: (field) => {
      const PermissionsBoundary = picked(field, 'policy')[0]?.id;
      if (PermissionsBoundary === undefined) throw new Error('Choose a policy.');
      return [
        {
          words: 'save',
          run: () => callOn(session, { entity, action: 'Put*PermissionsBoundary', PermissionsBoundary }),
        },
      ];
    },
  };
  const removal: Change = {
    title: 'Remove the boundary',
    verb: 'Remove',
    body: <p>The {entity.kind} then gets all that its policies allow.</p>,
    steps: () => [
      { words: 'remove', run: () => callOn(session, { entity, action: 'Delete*PermissionsBoundary' }) },
    ],
  };
  return (
    <Card
      title="Permissions boundary"
      hint="The most that its policies can allow."
      actions={<Offer ask={ask} label="Choose" change={() => choice} />}
    >
      <Lines items={id === '' ? [] : [id]}>
        {() => (
          <>
            <span class="grow">
              <EntityLink entity={{ kind: 'policy', id }} />
            </span>
            <IconButton icon="close" label={removal.title} onClick={() => ask(removal)} />
          </>
        )}
      </Lines>
    </Card>
  );
}
