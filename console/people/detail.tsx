/** The frame of an entity's page, and the cards that several kinds have. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { textOf } from '../api/http.ts';
import { documentOf } from '../api/iam.ts';
import type { Session } from '../api/session.ts';
import { TagFields, type Pair } from '../ui/tag_fields.tsx';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { IconButton } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Alert, Card, Facts, Heading, Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { Offer, useChange, type Ask, type Change } from './change.tsx';
import { deletion, linking } from './changes.tsx';
import {
  actionOf,
  callOn,
  inlineNames,
  isBuiltIn,
  keyOf,
  kinds,
  linkedTo,
  linkStep,
  nameOf,
  type Entity,
  type Kind,
  type Relation,
  type Step,
} from './entities.ts';
import { Held, NameField, picked, Picker, PolicyField, policyOf } from './fields.tsx';
import { EntityLink } from './list.tsx';

const pageRows = 20;
const maxTags = 50;

export interface Subject {
  readonly session: Session;
  readonly entity: Entity;
}

/** Page of one entity. `load` also proves that it exists. */
export function Detail<T>(
  props: Subject & {
    readonly load: () => Promise<T>;
    readonly titleOf?: (value: T) => string | undefined;
    readonly actions?: (value: T, ask: Ask) => ComponentChildren;
    readonly children: (value: T, ask: Ask, reload: () => void) => ComponentChildren;
  },
): VNode {
  const { session, entity } = props;
  const { word, plural, page } = kinds[entity.kind];
  const loaded = useLoaded(props.load, [keyOf(entity)]);
  const [ask, dialog] = useChange(session, loaded.reload);
  const { value } = loaded;
  return (
    <>
      <p>
        <a class="quiet" href={hrefOf(page)}>
          ← All {plural.toLowerCase()}
        </a>
      </p>
      <Heading
        title={(value && props.titleOf?.(value)) ?? nameOf(entity)}
        hint={isBuiltIn(entity) ? 'Built-in policy' : word}
      >
        {value !== undefined && (
          <div class="bar actions">
            {props.actions?.(value, ask)}
            {!isBuiltIn(entity) && (
              <Offer ask={ask} label="Delete" change={() => deletion(session, [entity], true)} />
            )}
          </div>
        )}
      </Heading>
      <When loaded={loaded} needs={`iam:Get${word}`}>
        {(known) => (
          <div key={keyOf(entity)} class="cards">
            {props.children(known, ask, loaded.reload)}
          </div>
        )}
      </When>
      {dialog}
    </>
  );
}

/** Card that loads its own content, so that it can be denied while the others are shown. */
export function LoadedCard<T>(props: {
  readonly session: Session;
  readonly title: string;
  readonly hint?: string;
  readonly needs: string;
  readonly isWide?: boolean;
  readonly load: () => Promise<T>;
  readonly actions?: (value: T, ask: Ask) => ComponentChildren;
  readonly children: (value: T, ask: Ask) => ComponentChildren;
}): VNode {
  const { title, hint, isWide = false } = props;
  const loaded = useLoaded(props.load, []);
  const [ask, dialog] = useChange(props.session, loaded.reload);
  return (
    <Card {...{ title, hint, isWide }} actions={loaded.isLoaded && props.actions?.(loaded.value as T, ask)}>
      <When loaded={loaded} needs={props.needs}>
        {(value) => props.children(value, ask)}
      </When>
      {dialog}
    </Card>
  );
}

/** Lines of a card, each with its buttons. */
export function Lines<T>(props: {
  readonly items: readonly T[];
  readonly children: (item: T) => ComponentChildren;
}): VNode {
  const [limit, setLimit] = useState(pageRows);
  if (props.items.length === 0) return <p class="quiet">None.</p>;
  return (
    <ul class="people-rows">
      {props.items.slice(0, limit).map((item) => (
        <li class="bar">{props.children(item)}</li>
      ))}
      {props.items.length > pageRows && (
        <li class="bar">
          <button type="button" onClick={() => setLimit(limit * 5)}>
            Show more ({Math.min(limit, props.items.length)} of {props.items.length})
          </button>
        </li>
      )}
    </ul>
  );
}

/** Card of the memberships or attachments of an entity. */
export function Links(
  props: Subject & {
    readonly relation: Relation;
    readonly title: string;
    readonly hint: string;
    readonly among: readonly Kind[];
  },
): VNode {
  const { session, entity, relation, among } = props;
  const [add, remove] =
    relation === 'groups' || relation === 'members' ? ['Add', 'Remove'] : ['Attach', 'Detach'];
  const removal = (other: Entity): Change => {
    const step = linkStep(session, [entity, other], false);
    return {
      title: `${remove} ${nameOf(other)}`,
      verb: remove,
      body: (
        <p class="sentence">
          <Name text={step.words} />? Its rights and restrictions end within five seconds.
        </p>
      ),
      affects: () => [among.includes('user') ? other : entity],
      steps: () => [step],
    };
  };
  return (
    <LoadedCard
      {...props}
      needs={`iam:${actionOf(entity, relation)}`}
      load={() => linkedTo(session, entity, relation)}
      actions={(except, ask) => (
        <Offer ask={ask} label={add} change={() => linking(session, { entities: [entity], among, except })} />
      )}
    >
      {(others, ask) => (
        <Lines items={others}>
          {(other) => (
            <>
              <span class="grow">
                <EntityLink entity={other} /> {among.length > 1 && <small>{other.kind}</small>}
              </span>
              <IconButton
                icon="close"
                label={`${remove} ${nameOf(other)}`}
                onClick={() => ask(removal(other))}
              />
            </>
          )}
        </Lines>
      )}
    </LoadedCard>
  );
}

/** The two cards of the policies of a user, a group or a role. */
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
        actions={(_, ask) => <Offer ask={ask} label="Write one" change={editing} />}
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

/** An entity with the answer of its `Get` action. */
type Described = Subject & { readonly answer: Document; readonly ask: Ask };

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

export function Tags({ session, entity, answer, ask }: Described): VNode {
  const tags = Array.from(answer.querySelectorAll('Tags > member'), (tag): Pair => [
    textOf(tag, 'Key'),
    textOf(tag, 'Value'),
  ]);
  const steps = (pairs: readonly Pair[]): Step[] => {
    const gone = tags.filter(([old]) => !pairs.some(([key]) => key.toLowerCase() === old.toLowerCase()));
    const removed = gone.map(([key], at): Pair => [`TagKeys.member.${at + 1}`, key]);
    const set = pairs.flatMap(([key, value], at): Pair[] => [
      [`Tags.member.${at + 1}.Key`, key],
      [`Tags.member.${at + 1}.Value`, value],
    ]);
    const step = (words: string, action: string, fields: readonly Pair[]): Step[] =>
      fields.length === 0
        ? []
        : [{ words, run: () => callOn(session, { entity, action, ...Object.fromEntries(fields) }) }];
    const setting = step(`set ${pairs.map((pair) => pair.join('=')).join(', ')}`, 'Tag*', set);
    const removing = step(`remove ${gone.map(([key]) => key).join(', ')}`, 'Untag*', removed);
    // New tags can be refused, so they go first unless they need the room of the old ones.
    return pairs.length + gone.length > maxTags ? [...removing, ...setting] : [...setting, ...removing];
  };
  const editing: Change = {
    title: 'Tags',
    verb: 'Save',
    body: (
      <Held name="tags" initial={tags}>
        {(pairs, set) => <TagFields pairs={pairs} onInput={set} max={maxTags} />}
      </Held>
    ),
    steps: (field) => steps(JSON.parse(field('tags')) as Pair[]),
  };
  return (
    <Card
      title="Tags"
      hint="Conditions in policies can test them."
      actions={<Offer ask={ask} label="Edit" change={() => editing} />}
    >
      {tags.length === 0 ? <p class="quiet">None.</p> : <Facts rows={tags} />}
    </Card>
  );
}
