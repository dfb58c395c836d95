import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Remote } from '../../admin/remotes/api.ts';
import { bytesPerSecond } from '../activity/units.ts';
import type { Session } from '../api/session.ts';
import { isOfPair } from '../sites/calls.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Card, Empty, Facts, Heading } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { listRemotes, testRemote } from './calls.ts';
import { RemoteForm, TestResult } from './remote_form.tsx';

/** Lists, adds, tests, changes and removes remotes. */
export function Remotes({ session }: PageProps): VNode {
  const loaded = useLoaded(() => listRemotes(session), []);
  const [dialog, show] = useState<VNode>();
  const close = (): void => {
    show(undefined);
    loaded.reload();
  };
  const edit = (existing?: Remote): void =>
    show(
      <Dialog
        class="large"
        title={existing === undefined ? 'New remote' : `Change ${existing.name}`}
        onClose={close}
      >
        <RemoteForm
          session={session}
          existing={existing}
          onSaved={(_name, { ok }) => {
            if (ok) close();
          }}
        />
      </Dialog>,
    );
  const remove = ({ name }: Remote): void =>
    show(
      <Dialog title={`Remove ${name}?`} onClose={close}>
        <Form
          verb="Remove"
          isDestructive
          onSubmit={() => session.send(`/remotes/${name}`, { method: 'DELETE' }).then(close)}
        >
          <p>This store forgets the address and the key. Nothing is deleted in the other store.</p>
        </Form>
      </Dialog>,
    );
  const card = (remote: Remote): VNode => (
    <Card key={remote.name} title={remote.name}>
      <Facts
        rows={[
          ['Address', remote.endpoint],
          ['Region', remote.region],
          ['Access key ID', remote.access_key_id],
          ['Limit', remote.bandwidth === null ? 'None' : bytesPerSecond(remote.bandwidth)],
          ['Used by', remote.used_by.join(', ') || 'Nothing'],
        ]}
      />
      {isOfPair(remote) ? (
        <div class="bar">
          <p class="grow">This is the paired site. To change it, pair again.</p>
          <a class="button" href={hrefOf('remotes/site')}>
            See the pair
          </a>
        </div>
      ) : (
        <div class="bar">
          <button onClick={() => show(<TestDialog session={session} name={remote.name} onClose={close} />)}>
            Test
          </button>
          <button onClick={() => edit(remote)}>Change</button>
          <button onClick={() => remove(remote)}>Remove</button>
        </div>
      )}
    </Card>
  );
  return (
    <>
      <Heading title="Remotes" hint="Other S3 stores: to move in from, to replicate to, or to hold a tier.">
        <button class="primary" onClick={() => edit()}>
          Add remote
        </button>
      </Heading>
      <When loaded={loaded}>
        {(remotes) =>
          remotes.length === 0 ? (
            <Empty
              icon="globe"
              title="No remotes yet"
              hint="You need the address of the other store, and an access key for it."
            />
          ) : (
            <div class="cards">{remotes.map(card)}</div>
          )
        }
      </When>
      {dialog}
    </>
  );
}

function TestDialog(props: {
  readonly session: Session;
  readonly name: string;
  readonly onClose: () => void;
}): VNode {
  const loaded = useLoaded(() => testRemote(props.session, props.name), []);
  return (
    <Dialog title={`Test of ${props.name}`} onClose={props.onClose}>
      <When loaded={loaded}>{(test) => <TestResult test={test} failure="The test failed." />}</When>
    </Dialog>
  );
}
