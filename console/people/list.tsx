import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, type IconName } from '../ui/icon.tsx';
import { Filter, hasText, usePaged, useSelection } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import { Empty, Heading, Name, Table } from '../ui/parts.tsx';
import { EntityLink } from './cards.tsx';
import { Offer, useChange, type Change } from './change_dialog.tsx';
import { linking } from './common_changes.tsx';
import { deletion } from './deletion.tsx';
import { isBuiltIn, keyOf, kinds, nameOf, type Entity, type Kind } from './entities.ts';

const pageRows = 100;

export interface Row {
  readonly entity: Entity;
  /** The cells after the name. The filter searches them too. */
  readonly cells: readonly string[];
}

/** Page that lists the entities of a kind, creates one, and changes the selected ones. */
export function EntityList(props: {
  readonly session: Session;
  readonly kind: Kind;
  readonly icon: IconName;
  readonly hint: string;
  readonly columns: readonly string[];
  readonly load: () => Promise<readonly Row[]>;
  readonly creation: Change;
  /** Change whose dialog is open at first. */
  readonly opening?: Change | undefined;
}): VNode {
  const { session, kind, icon, hint } = props;
  const { plural } = kinds[kind];
  const loaded = useLoaded(props.load, [kind]);
  const [filter, setFilter] = useState('');
  const selected = useSelection();
  const [ask, dialog] = useChange(session, () => {
    selected.set([]);
    loaded.reload();
  });
  useLayoutEffect(() => props.opening && ask(props.opening), []);
  const cellsOf = ({ entity, cells }: Row): ComponentChildren[] => [
    <span class="people-name">
      <input
        type="checkbox"
        aria-label={`Select ${nameOf(entity)}`}
        disabled={isBuiltIn(entity)}
        checked={selected.ids.includes(keyOf(entity))}
        onChange={() => selected.toggle(keyOf(entity))}
      />
      <EntityLink entity={entity} />
    </span>,
    ...cells.map((text) => (
      <div class="clip people-cell">
        <Name text={text} />
      </div>
    )),
  ];
  const { value: rows = [] } = loaded;
  const matches = rows.filter(({ entity, cells }) => hasText(filter, [nameOf(entity), ...cells]));
  const [shown, pager] = usePaged(matches, { size: pageRows, filter });
  const entities = rows.map(({ entity }) => entity).filter((entity) => selected.ids.includes(keyOf(entity)));
  return (
    <>
      <Heading title={plural} hint={hint}>
        <button type="button" class="primary" onClick={() => ask(props.creation)}>
          <Icon name="plus" />
          New {kind}
        </button>
      </Heading>
      <When loaded={loaded} needs={`iam:List${plural}`}>
        {() =>
          rows.length === 0 ? (
            <Empty icon={icon} title={`No ${plural.toLowerCase()} yet`} hint={`Begin with "New ${kind}".`} />
          ) : (
            <>
              <Table
                title={`All ${plural.toLowerCase()}`}
                columns={['Name', ...props.columns]}
                rows={shown.map(cellsOf)}
              >
                {entities.length > 0 && (
                  <>
                    {kind === 'user' && (
                      <Offer
                        ask={ask}
                        label="Add to groups"
                        change={() => linking(session, { entities, among: ['group'] })}
                      />
                    )}
                    {kind !== 'policy' && (
                      <Offer
                        ask={ask}
                        label="Attach policies"
                        change={() => linking(session, { entities, among: ['policy'] })}
                      />
                    )}
                    <Offer
                      ask={ask}
                      label={`Delete ${entities.length}`}
                      change={() => deletion(session, entities)}
                    />
                  </>
                )}
                <Filter label="Filter" value={filter} onInput={setFilter} />
              </Table>
              <p class="quiet" role="status">
                {matches.length === 0 && 'Nothing matches the filter.'}
              </p>
              {pager}
            </>
          )
        }
      </When>
      {dialog}
    </>
  );
}
