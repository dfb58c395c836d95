import type { VNode } from 'preact';
import { IconButton } from '../ui/icon.tsx';
import { Name } from '../ui/parts.tsx';
import { EntityLink, Lines, LoadedCard } from './cards.tsx';
import { Offer, type Change } from './change_dialog.tsx';
import { linking } from './common_changes.tsx';
import type { Subject } from './detail.tsx';
import { actionOf, linkedTo, linkStep, nameOf, type Entity, type Kind, type Relation } from './entities.ts';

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
