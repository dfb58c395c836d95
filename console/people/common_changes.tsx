/** Changes that several pages offer. */
import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { Name } from '../ui/parts.tsx';
import type { Change } from './change_dialog.tsx';
import {
  isExternal,
  isInOwnAccount,
  kinds,
  linkStep,
  nameOf,
  userPath,
  type Entity,
  type Kind,
} from './entities.ts';
import { picked, Picker } from './fields.tsx';

export function titleOf(entities: readonly Entity[]): string {
  const [first, second] = entities;
  if (first === undefined) return '';
  return second === undefined
    ? nameOf(first)
    : `${entities.length} ${kinds[first.kind].plural.toLowerCase()}`;
}

/** Names the entities of a change, unless its title does. A filter may hide some of them in the list. */
export function Names({ entities }: { readonly entities: readonly Entity[] }): VNode | null {
  return entities.length < 2 ? null : (
    <p class="names" tabIndex={0}>
      <Name text={entities.map(nameOf).join(', ')} />
    </p>
  );
}

/** Links each of the entities to all that the person picks. */
export function linking(
  session: Session,
  request: {
    readonly entities: readonly Entity[];
    readonly among: readonly Kind[];
    readonly except?: readonly Entity[];
  },
): Change {
  const { entities, among, except = [] } = request;
  const isAttaching = among.includes('policy') || entities[0]?.kind === 'policy';
  const verb = isAttaching ? 'Attach' : 'Add';
  const isReceiver = among.includes('policy') || entities[0]?.kind === 'group';
  return {
    title: isReceiver ? `${verb} to ${titleOf(entities)}` : `${verb} ${titleOf(entities)} to`,
    verb,
    body: [<Names entities={entities} />, ...among.map((kind) => <Picker {...{ session, kind, except }} />)],
    affects: (field) => (among.includes('user') ? picked(field, ...among) : entities),
    steps: (field) => {
      // IAM would take such a name for a user of the person's own account.
      const foreign = entities.find((one) => !isInOwnAccount(session, one));
      if (foreign !== undefined)
        throw new Error(
          `The user ${foreign.id} is in another account, which has its own groups and policies.`,
        );
      const others = picked(field, ...among);
      if (others.length === 0) throw new Error('Choose at least one.');
      return entities.flatMap((one) => others.map((other) => linkStep(session, [one, other], true)));
    },
  };
}

export function disabling(
  session: Session,
  entity: Entity,
  options: { readonly isDisabled: boolean; readonly name?: string },
): Change {
  const { isDisabled, name = entity.id } = options;
  const verb = isDisabled ? 'Enable' : isExternal(entity) ? 'Lock out' : 'Disable';
  const path = `${userPath(session, entity)}/${isDisabled ? 'enable' : 'disable'}`;
  return {
    title: `${verb} ${name}`,
    verb,
    body: (
      <p>
        {isDisabled
          ? 'Its keys and logins work again, and so do sessions that have not expired.'
          : 'All its keys, sessions and logins stop working within five seconds. Nothing is deleted, and you can undo this.'}
      </p>
    ),
    affects: () => [entity],
    steps: () => [{ words: verb, run: () => session.post(path) }],
  };
}
