import type { VNode } from 'preact';
import { useLoaded } from './hooks.ts';
import { Loading } from './loaded.tsx';

type Component<Props> = (props: Props) => VNode | null;

/** Returns a component whose script is loaded when it is first shown. */
export function lazy<Props extends object>(load: () => Promise<Component<Props>>): Component<Props> {
  let Known: Component<Props> | undefined;
  return (props) => {
    const { error } = useLoaded(async () => void (Known ??= await load()), []);
    if (Known !== undefined) return <Known {...props} />;
    if (error === undefined) return <Loading />;
    // A browser remembers a failed import, and an upgraded gateway has other files. Only a reload helps with both.
    return (
      <div class="notice bad bar" role="alert">
        <p class="grow">This part of the console didn't load. The gateway may be down, or was upgraded.</p>
        <button type="button" onClick={() => location.reload()}>
          Reload
        </button>
      </div>
    );
  };
}
