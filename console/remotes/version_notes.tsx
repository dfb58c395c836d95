import type { VNode } from 'preact';
import { Name } from '../ui/parts.tsx';

export interface VersionNote {
  readonly key: string;
  readonly version_id: string | null;
  readonly message: string;
}

/** Lists versions, each with what is wrong with it. */
export function VersionNotes(props: {
  readonly label: string;
  readonly notes: readonly VersionNote[];
}): VNode | null {
  return props.notes.length === 0 ? null : (
    <ul class="names stack" tabIndex={0} aria-label={props.label}>
      {props.notes.map(({ key, version_id, message }) => (
        <li>
          <strong>
            <Name text={key} />
          </strong>{' '}
          <small>
            <Name text={version_id ?? ''} />
          </small>
          <p>
            <Name text={message} />
          </p>
        </li>
      ))}
    </ul>
  );
}
