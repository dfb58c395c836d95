import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Entry } from '../../api/s3.ts';
import { isBelowAny } from '../../buckets/summary.ts';
import { isFocusIdle } from '../../ui/focus.ts';
import { counted, readableTime } from '../../ui/format.ts';
import { useEvent } from '../../ui/hooks.ts';
import { Icon } from '../../ui/icon.tsx';
import { Loading, When } from '../../ui/loaded.tsx';
import { Badge, Name } from '../../ui/parts.tsx';
import type { Listing } from './listing.ts';
import { useVirtualScroll } from './virtual_scroll.ts';

interface ListProps {
  readonly listing: Listing;
  readonly prefix: string;
  readonly publicPrefixes: readonly string[];
  readonly selected: ReadonlyMap<string, Entry>;
  readonly onToggle: (entry: Entry) => void;
  readonly onToggleAll: () => void;
  readonly onClear: () => void;
  /** Column by which the rows are sorted, after a minus sign if they descend. */
  readonly sort: string;
  readonly onSort: (sort: string) => void;
  /** Right that the listing needs. */
  readonly needs: string;
  /** Whenever one of these changes, the list takes the focus if no element has it. */
  readonly focusAfter: readonly unknown[];
  readonly onOpen: (entry: Entry) => void;
  readonly onDelete: (entry: Entry) => void;
  readonly onUp: () => void;
  /** Content for a listing without rows. */
  readonly children: ComponentChildren;
}

/** Shows a listing. Only the rows near the visible ones are in the document. */
export function ObjectList(props: ListProps): VNode {
  const { listing } = props;
  useEvent(listing);
  const { count, isComplete, isSeekingEnd } = listing;
  const viewport = useRef<HTMLDivElement>(null);
  const scroll = useVirtualScroll(viewport, count);
  const [cursor, setCursor] = useState(0);
  const [wantsEnd, setWantsEnd] = useState(false);
  const indexes = Array.from({ length: scroll.end - scroll.first }, (_, at) => scroll.first + at);

  const seekEnd = (isWanted: boolean): void => {
    setWantsEnd(isWanted);
    void listing.seekEnd(isWanted);
  };
  const moveTo = (wanted: number): void => {
    const index = Math.max(0, Math.min(count - 1, wanted));
    seekEnd(false);
    setCursor(index);
    scroll.reveal(index);
  };
  const atCursor = (act: (entry: Entry) => void) => (): void => {
    const entry = listing.at(cursor);
    if (entry !== undefined) act(entry);
  };
  const keys: Readonly<Record<string, () => void>> = {
    ArrowDown: () => moveTo(cursor + 1),
    ArrowUp: () => moveTo(cursor - 1),
    PageDown: () => moveTo(cursor + scroll.rowsPerScreen),
    PageUp: () => moveTo(cursor - scroll.rowsPerScreen),
    Home: () => moveTo(0),
    End: () => seekEnd(true),
    Enter: atCursor(props.onOpen),
    ' ': atCursor(props.onToggle),
    Delete: atCursor(props.onDelete),
    Backspace: props.onUp,
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const isCommand = event.ctrlKey || event.metaKey;
    const act = isCommand ? (event.key === 'a' ? props.onToggleAll : undefined) : keys[event.key];
    if (act === undefined || event.altKey || (event.target as Element).matches('button, a')) return;
    event.preventDefault();
    act();
  };

  useLayoutEffect(() => void listing.show(scroll.first, scroll.end), [listing, scroll.first, scroll.end]);
  useLayoutEffect(() => {
    if (wantsEnd && isComplete) moveTo(count - 1);
  }, [wantsEnd, isComplete]);
  useLayoutEffect(() => {
    // Opening a folder or ending a selection removes the element that had the focus.
    if (isFocusIdle()) viewport.current?.focus();
  }, [listing, ...props.focusAfter]);
  const { error, isDenied } = listing;
  const reload = (): void => void listing.refresh();
  const grid = {
    role: 'grid',
    'aria-multiselectable': true,
    'aria-rowcount': isComplete ? count : -1,
    'aria-activedescendant': indexes.includes(cursor) ? `row-${cursor}` : undefined,
  } as const;

  return (
    <section class="objects">
      <div class="row head">
        <label>
          <input
            type="checkbox"
            aria-label="Select all"
            checked={count > 0 && props.selected.size >= count}
            onChange={props.onToggleAll}
          />
        </label>
        {['Name', 'Size', 'Modified'].map((title) => (
          <SortButton title={title} sort={props.sort} onSort={props.onSort} />
        ))}
      </div>
      {error !== undefined && (
        <When loaded={{ isLoaded: false, isDenied, error, reload }} needs={props.needs}>
          {() => null}
        </When>
      )}
      <div
        ref={viewport}
        class="viewport"
        {...(count > 0 ? grid : { role: 'group' })}
        tabIndex={0}
        aria-label="Objects"
        onScroll={scroll.onScroll}
        onKeyDown={onKeyDown}
      >
        <div class="extent" style={{ height: `${scroll.heightPx}px` }}>
          <div style={{ transform: `translateY(${scroll.offsetPx}px)` }}>
            {indexes.map((index) => (
              <Row key={index} list={props} index={index} isCursor={index === cursor} onPoint={setCursor} />
            ))}
          </div>
        </div>
        {count === 0 && error === undefined && (isComplete ? props.children : <Loading />)}
      </div>
      <footer class="bar">
        <small class="grow">
          {counted(count, 'item')}
          {isComplete ? '' : ' so far'}
          {props.selected.size > 0 && `, ${props.selected.size.toLocaleString('en')} selected`}
        </small>
        {props.selected.size > 0 && (
          <button class="plain" onClick={props.onClear}>
            Clear selection
          </button>
        )}
        {!isComplete && count > 0 && (
          <button class="plain" onClick={() => seekEnd(!isSeekingEnd)}>
            {isSeekingEnd ? 'Stop' : 'Go to the end'}
          </button>
        )}
      </footer>
    </section>
  );
}

function SortButton({
  title,
  sort,
  onSort,
}: Pick<ListProps, 'sort' | 'onSort'> & { readonly title: string }): VNode {
  const column = title.toLowerCase();
  const order = { [column]: 'ascending', [`-${column}`]: 'descending' }[sort];
  return (
    <span>
      <button class="plain" onClick={() => onSort(sort === column ? `-${column}` : column)}>
        <span class="unseen">Sort by </span>
        {title}
        {(sort === column || sort === `-${column}`) && (
          <>
            <Icon name={sort === column ? 'up' : 'down'} />
            <span class="unseen">, now {order}</span>
          </>
        )}
      </button>
    </span>
  );
}

function Row(props: {
  readonly list: ListProps;
  readonly index: number;
  readonly isCursor: boolean;
  readonly onPoint: (index: number) => void;
}): VNode {
  const { list, index } = props;
  const entry = list.listing.at(index);
  if (entry === undefined)
    return (
      <div class="row">
        <span />
        <span class="skeleton" />
      </div>
    );
  const { key, object, isDeleted = false } = entry;
  const isSelected = list.selected.has(key);
  return (
    <div
      id={`row-${index}`}
      class={`row${props.isCursor ? ' cursor' : ''}${isDeleted ? ' deleted' : ''}`}
      role="row"
      aria-rowindex={index + 1}
      aria-selected={isSelected}
      onPointerDown={() => props.onPoint(index)}
      onClick={() => list.onOpen(entry)}
    >
      <span role="gridcell" onClick={(event) => event.stopPropagation()}>
        <label>
          <input
            type="checkbox"
            tabIndex={-1}
            aria-label="Select"
            checked={isSelected}
            onChange={() => list.onToggle(entry)}
          />
        </label>
      </span>
      <span role="gridcell" class="clip">
        <Icon name={object === undefined ? 'folder' : 'file'} />
        <Name text={key.slice(list.prefix.length) || '(folder marker)'} />
        {isBelowAny(key, list.publicPrefixes) && <Badge tone="warn">Public</Badge>}
      </span>
      <span role="gridcell">{isDeleted ? 'Deleted' : object && readableBytes(object.sizeBytes)}</span>
      <span role="gridcell">{object && readableTime(object.modified)}</span>
    </div>
  );
}
