import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, type IconName } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Empty, Heading, Name, Table } from '../ui/parts.tsx';
import { Offer, useChange, type Change } from './change.tsx';
import { deletion, linking } from './changes.tsx';
import { isBuiltIn, keyOf, kinds, nameOf, pageOf, type Entity, type Kind } from './entities.ts';

const pageRows = 100;

export interface Row {
  readonly entity: Entity;
  /** The cells after the name. The filter searches them too. */
  readonly cells: readonly string[];
}

export function EntityLink({
  entity,
  text = nameOf(entity),
}: {
  readonly entity: Entity;
  readonly text?: string | undefined;
}): VNode {
  return (
    <a class="link" href={pageOf(entity)}>
      <Name text={text} />
    </a>
  );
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
}): VNode {
  const { session, kind, icon, hint } = props;
  const { plural } = kinds[kind];
  const loaded = useLoaded(props.load, [kind]);
  const [filter, setFilter] = useState('');
  const [limit, setLimit] = useState(pageRows);
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set());
  const [ask, dialog] = useChange(session, () => {
    setSelected(new Set());
    loaded.reload();
  });
  const toggle = (key: string): void =>
    setSelected(new Set(selected.has(key) ? [...selected].filter((one) => one !== key) : [...selected, key]));
  const cellsOf = ({ entity, cells }: Row): ComponentChildren[] => [
    <span class="people-name">
      <input
        type="checkbox"
        aria-label={`Select ${nameOf(entity)}`}
        disabled={isBuiltIn(entity)}
        checked={selected.has(keyOf(entity))}
        onChange={() => toggle(keyOf(entity))}
      />
      <EntityLink entity={entity} />
    </span>,
    ...cells.map((text) => (
      <div class="clip people-cell">
        <Name text={text} />
      </div>
    )),
  ];
  const matches = (loaded.value ?? []).filter(({ entity, cells }) =>
    [nameOf(entity), ...cells].join('\n').toLowerCase().includes(filter.toLowerCase()),
  );
  const entities = (loaded.value ?? [])
    .map(({ entity }) => entity)
    .filter((entity) => selected.has(keyOf(entity)));
  return (
    <>
      <Heading title={plural} hint={hint}>
        <button type="button" class="primary" onClick={() => ask(props.creation)}>
          <Icon name="plus" />
          New {kind}
        </button>
      </Heading>
      <When loaded={loaded} needs={`iam:List${plural}`}>
        {(rows) =>
          rows.length === 0 ? (
            <Empty icon={icon} title={`No ${plural.toLowerCase()} yet`} hint={`Begin with "New ${kind}".`} />
          ) : (
            <>
              <Table
                title={`All ${plural.toLowerCase()}`}
                columns={['Name', ...props.columns]}
                rows={matches.slice(0, limit).map(cellsOf)}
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
                <input
                  type="search"
                  aria-label="Filter"
                  placeholder="Filter"
                  value={filter}
                  onInput={({ currentTarget }) => setFilter(currentTarget.value)}
                />
              </Table>
              <div class="bar quiet" role="status">
                {matches.length === 0 && 'Nothing matches the filter.'}
                {matches.length > pageRows && (
                  <button type="button" onClick={() => setLimit(limit + pageRows)}>
                    Show more ({Math.min(limit, matches.length)} of {matches.length})
                  </button>
                )}
              </div>
            </>
          )
        }
      </When>
      {dialog}
    </>
  );
}
