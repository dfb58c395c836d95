/** Parts of the cards on the pages of this section. */
import type { ComponentChildren, VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { useLoaded } from '../ui/hooks.ts';
import { usePaged } from '../ui/lists.tsx';
import { When } from '../ui/loaded.tsx';
import { Card, Name } from '../ui/parts.tsx';
import { useChange, type Ask } from './change_dialog.tsx';
import { nameOf, pageOf, type Entity } from './entities.ts';

const pageRows = 20;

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
  const [shown, pager] = usePaged(props.items, { size: pageRows });
  if (shown.length === 0) return <p class="quiet">None.</p>;
  return (
    <>
      <ul class="people-rows">
        {shown.map((item) => (
          <li class="bar">{props.children(item)}</li>
        ))}
      </ul>
      {pager}
    </>
  );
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
