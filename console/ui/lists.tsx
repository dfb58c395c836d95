/** The filter, the pages and the selection of a long list. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';

export function Filter(props: {
  readonly label: string;
  readonly hint?: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
}): VNode {
  return (
    <input
      type="search"
      aria-label={props.label}
      placeholder={props.hint ?? props.label}
      autocapitalize="off"
      value={props.value}
      onInput={({ currentTarget }) => props.onInput(currentTarget.value)}
      // Enter would submit a form around the list.
      onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}
    />
  );
}

/** Returns whether one of the texts contains the filter, in any case. */
export function hasText(filter: string, texts: readonly (string | undefined)[]): boolean {
  return texts.join('\n').toLowerCase().includes(filter.trim().toLowerCase());
}

/** Returns one page of the items, and the buttons that turn it. A new `filter` leads back to the first page. */
export function usePaged<T>(
  items: readonly T[],
  { size, filter = '' }: { readonly size: number; readonly filter?: string },
): readonly [T[], VNode | false] {
  const [asked, setAsked] = useState({ page: 0, filter });
  const pages = Math.max(1, Math.ceil(items.length / size));
  const page = asked.filter === filter ? Math.min(asked.page, pages - 1) : 0;
  const turn = (title: string, by: number): VNode => (
    <button type="button" onClick={() => setAsked({ page: (page + by + pages) % pages, filter })}>
      {title}
    </button>
  );
  return [
    items.slice(page * size, (page + 1) * size),
    pages > 1 && (
      <div class="bar">
        {turn('Previous', -1)}
        <small role="status">
          Page {page + 1} of {pages}
        </small>
        {turn('Next', 1)}
      </div>
    ),
  ];
}

/** Keeps the IDs of the selected items. */
export function useSelection(): {
  readonly ids: readonly string[];
  readonly toggle: (id: string) => void;
  readonly set: (ids: readonly string[]) => void;
} {
  const [ids, set] = useState<readonly string[]>([]);
  return { ids, set, toggle: (id) => set(ids.includes(id) ? ids.filter((one) => one !== id) : [...ids, id]) };
}
