import type { ComponentChildren, VNode } from 'preact';
import type { Loaded } from './hooks.ts';
import { Empty, Sentence } from './parts.tsx';

export function Loading(): VNode {
  return (
    <p class="loading quiet" role="status">
      Loading…
    </p>
  );
}

/** Shows a value once it is loaded, and otherwise that it is loading, was denied or has failed. */
export function When<T>(props: {
  readonly loaded: Loaded<T>;
  /** Names the right that a denied person lacks, such as `s3:GetBucketPolicy`. */
  readonly needs?: string;
  readonly children: (value: T) => ComponentChildren;
}): VNode {
  const { loaded, needs } = props;
  if (loaded.isDenied) {
    const hint =
      needs === undefined ? 'Ask an administrator for the right.' : `Ask an administrator for ${needs}.`;
    return <Empty icon="lock" title="You may not see this" hint={hint} />;
  }
  if (loaded.error !== undefined) {
    return (
      <div class="notice bad bar" role="alert">
        <Sentence class="grow" text={loaded.error} />
        <button type="button" onClick={loaded.reload}>
          Try again
        </button>
      </div>
    );
  }
  return loaded.isLoaded ? <>{props.children(loaded.value as T)}</> : <Loading />;
}
