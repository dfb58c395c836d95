import type { VNode } from 'preact';
import { Rows } from './rows.tsx';

export type Pair = readonly [name: string, value: string];

/** Fields of a form that edit name-value pairs, such as tags. */
export function TagFields(props: {
  readonly pairs: readonly Pair[];
  readonly onInput: (pairs: Pair[]) => void;
  /** Name of one pair. The default is `tag`. */
  readonly noun?: string;
  readonly max?: number;
}): VNode {
  const { pairs, onInput, noun = 'tag', max } = props;
  return (
    <Rows<Pair> isCompact noun={noun} items={pairs} max={max} fresh={() => ['', '']} onInput={onInput}>
      {([name, value], replace) => (
        <>
          <input
            aria-label={`Name of the ${noun}`}
            placeholder="Name"
            required
            autocapitalize="off"
            value={name}
            onInput={(event) => replace([event.currentTarget.value, value])}
          />
          <input
            aria-label={`Value of the ${noun}`}
            placeholder="Value"
            autocapitalize="off"
            value={value}
            onInput={(event) => replace([name, event.currentTarget.value])}
          />
        </>
      )}
    </Rows>
  );
}
