import type { ComponentChildren, VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Heading } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { Offer, useChange, type Ask } from './change_dialog.tsx';
import { deletion } from './deletion.tsx';
import { isBuiltIn, keyOf, kinds, nameOf, type Entity } from './entities.ts';

export interface Subject {
  readonly session: Session;
  readonly entity: Entity;
}

/** Page of one entity. `load` also proves that it exists. */
export function Detail<T>(
  props: Subject & {
    readonly load: () => Promise<T>;
    /** The rights that `load` needs. Default: the kind's Get action. */
    readonly needs?: string;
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
      <When loaded={loaded} needs={props.needs ?? `iam:Get${word}`}>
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

/** An entity with the answer of its `Get` action. */
export type Described = Subject & { readonly answer: Document; readonly ask: Ask };
