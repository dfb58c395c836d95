import type { VNode } from 'preact';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { localTime } from '../times.ts';

export function NewFolder(props: {
  readonly onName: (name: string) => void;
  readonly onClose: () => void;
}): VNode {
  return (
    <Dialog title="New folder" onClose={props.onClose}>
      <Form verb="Open" onSubmit={async (field) => props.onName(field('name').replace(/\/?$/, '/'))}>
        <label>
          Name
          <input name="name" required autofocus autocomplete="off" />
        </label>
        <small>A folder is a prefix of keys. It exists once you upload a file into it.</small>
      </Form>
    </Dialog>
  );
}

/** Asks for the time at which a folder is shown. */
export function TimeDialog(props: {
  readonly at: string | undefined;
  readonly onTime: (at: string) => void;
  readonly onClose: () => void;
}): VNode {
  const submit = async (field: (name: string) => string): Promise<void> => {
    // The whole chosen second counts, because versions are shown without their milliseconds.
    props.onTime(new Date(Date.parse(field('time')) + 999).toISOString());
    props.onClose();
  };
  const initial = localTime(props.at === undefined ? Date.now() - 3_600_000 : Date.parse(props.at));
  return (
    <Dialog title="Go back in time" onClose={props.onClose}>
      <Form verb="Show" onSubmit={submit}>
        <label>
          Show this folder as it was on
          <input name="time" type="datetime-local" step={1} required autofocus defaultValue={initial} />
        </label>
        <small>Looking changes nothing. You can then download or restore files from that time.</small>
      </Form>
    </Dialog>
  );
}
