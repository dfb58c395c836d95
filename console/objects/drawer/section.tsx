/** Parts that the sections of an object's drawer share. */
import type { ComponentChildren, VNode } from 'preact';
import type { Entry, ObjectName } from '../../api/s3.ts';
import type { Session } from '../../api/session.ts';
import type { Loaded } from '../../ui/hooks.ts';
import { When } from '../../ui/loaded.tsx';

export interface DrawerProps {
  readonly session: Session;
  readonly object: ObjectName;
  /** Shows a dialog above the drawer, or closes it. */
  readonly show: (dialog: VNode | undefined) => void;
  /** Called when the object's versions may have changed. */
  readonly onChanged: () => void;
}

export function contentLink(session: Session, { bucket, key, versionId }: ObjectName): string {
  return session.link('content', { bucket, key, ...(versionId !== undefined && { version_id: versionId }) });
}

/** Returns the row of an object, for work that needs only its key. */
export function entryOf({ key }: ObjectName): Entry {
  return { key, object: { sizeBytes: 0, modified: '' } };
}

/** Part of the drawer. A denial takes one line, so that the allowed parts stay in view. */
export function Section<T>(props: {
  readonly title: string;
  readonly loaded: Loaded<T>;
  readonly needs: string;
  readonly action?: ComponentChildren;
  readonly children: (value: T) => ComponentChildren;
}): VNode {
  return (
    <section class="part" aria-label={props.title}>
      <div class="bar">
        <h2 class="grow">{props.title}</h2>
        {props.action}
      </div>
      {props.loaded.isDenied ? (
        <small>You may not see this. Ask an administrator for {props.needs}.</small>
      ) : (
        <When loaded={props.loaded}>{props.children}</When>
      )}
    </section>
  );
}

export function EditButton(props: { readonly subject: string; readonly onClick: () => void }): VNode {
  return (
    <button class="plain" aria-label={`Edit ${props.subject}`} onClick={props.onClick}>
      Edit
    </button>
  );
}
