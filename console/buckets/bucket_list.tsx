import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { listBuckets, s3 } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { counted, readableTime } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, IconButton } from '../ui/icon.tsx';
import { Alert, Empty, Heading } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';

/** Lists, creates and deletes the buckets of the person's account. */
export function Buckets({ session }: { readonly session: Session }): VNode {
  const [deletions, setDeletions] = useState(0);
  const [dialog, setDialog] = useState<VNode>();
  const { value: buckets, error } = useLoaded(() => listBuckets(session), [deletions]);
  const close = (): void => setDialog(undefined);
  const open = async (bucket: string): Promise<void> => location.assign(hrefOf('buckets', { bucket }));
  const create = async (bucket: string): Promise<void> => {
    await s3(session, { bucket, method: 'PUT' });
    await open(bucket);
  };
  const remove = async (bucket: string): Promise<void> => {
    await s3(session, { bucket, method: 'DELETE' });
    setDeletions(deletions + 1);
    close();
  };
  const askToOpen = (): void =>
    setDialog(
      <NameDialog
        verb="Open"
        hint="Any bucket that your key may list, also one of another account."
        onName={open}
        onClose={close}
      />,
    );
  const askToCreate = (): void =>
    setDialog(
      <NameDialog
        verb="Create"
        hint="3 to 63 lower-case letters, digits, dots and hyphens."
        onName={create}
        onClose={close}
      />,
    );
  const askToDelete = (bucket: string): void =>
    setDialog(
      <Dialog title={`Delete ${bucket}?`} onClose={close}>
        <Form verb="Delete" isDestructive onSubmit={() => remove(bucket)}>
          <p class="quiet">Only an empty bucket can be deleted. Its settings are deleted with it.</p>
        </Form>
      </Dialog>,
    );
  return (
    <>
      <Heading
        title="Buckets"
        hint={
          buckets === undefined
            ? session.person.region
            : `${counted(buckets.length, 'bucket')} in ${session.person.region}`
        }
      >
        <div class="bar actions">
          <button onClick={askToOpen}>Open by name</button>
          <button class="primary" onClick={askToCreate}>
            <Icon name="plus" />
            New bucket
          </button>
        </div>
      </Heading>
      <Alert message={error} />
      {buckets?.length === 0 && (
        <Empty icon="bucket" title="No buckets yet" hint="Create one, then drop files into it." />
      )}
      <ul class="buckets">
        {buckets?.map(({ name, created }) => (
          <li key={name} class="card">
            <a href={hrefOf('buckets', { bucket: name })}>
              <Icon name="bucket" />
              <div class="grow">
                <h2>{name}</h2>
                <small>{readableTime(created)}</small>
              </div>
            </a>
            <IconButton icon="trash" label={`Delete ${name}`} onClick={() => askToDelete(name)} />
          </li>
        ))}
      </ul>
      {dialog}
    </>
  );
}

function NameDialog(props: {
  readonly verb: string;
  readonly hint: string;
  readonly onName: (name: string) => Promise<void>;
  readonly onClose: () => void;
}): VNode {
  return (
    <Dialog title={`${props.verb} a bucket`} onClose={props.onClose}>
      <Form verb={props.verb} onSubmit={(field) => props.onName(field('name'))}>
        <label>
          Name
          <input name="name" required autofocus autocomplete="off" autocapitalize="off" />
        </label>
        <small>{props.hint}</small>
      </Form>
    </Dialog>
  );
}
