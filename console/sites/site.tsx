import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { SitePair } from '../../admin/sites/api.ts';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Empty, Heading, Sentence } from '../ui/parts.tsx';
import { Dialog, DestroyForm } from '../ui/dialog.tsx';
import { OrderDialog, type Order } from './order_dialog.tsx';
import { PairDialog } from './pair_dialog.tsx';
import { Status } from './status.tsx';

/** Pairs this store, shows the state of the pair, and steers it. */
export function SecondSite({ session }: PageProps): VNode {
  const loaded = useJson<{ pair: SitePair | null }>(session, '/site', 3000);
  const [pairing, setPairing] = useState<{ readonly pair: SitePair | null }>();
  const [asked, ask] = useState<{ readonly order: Order; readonly pair: SitePair }>();
  const [notes, setNotes] = useState<readonly string[]>([]);
  const [confirming, setConfirming] = useState<SitePair>();
  const now = loaded.value?.pair;
  const close = (): void => {
    setPairing(undefined);
    ask(undefined);
    setConfirming(undefined);
    loaded.reload();
  };
  const buttons = (pair: SitePair): VNode => {
    const { here, there } = pair;
    const button = (order: Order): VNode => <button onClick={() => ask({ order, pair })}>{order}</button>;
    return (
      <div class="bar">
        {pair.needs_confirmation && (
          <button onClick={() => setConfirming(pair)}>Confirm as the real site</button>
        )}
        {(here.writes !== 'open' || there.writes !== 'fenced') && button('Fail over')}
        {(here.writes !== 'open' || there.writes !== 'open') && button('Fail back')}
        {here.writes === 'open' && <button onClick={() => setPairing({ pair })}>Pair again</button>}
        {button('Unpair')}
      </div>
    );
  };
  return (
    <>
      <Heading title="Second site" hint="Another s3d with the same buckets and users, which can take over.">
        {now?.is_ending === false && buttons(now)}
      </Heading>
      {now !== null && notes.map((note) => <Sentence class="notice warn" text={note} />)}
      <When loaded={loaded}>
        {({ pair }) =>
          pair === null ? (
            <Empty
              icon="globe"
              title="This store isn't paired"
              hint="You need the address of another s3d in the same region, and an administrator's key for it."
            >
              <button class="primary" onClick={() => setPairing({ pair })}>
                Pair with another s3d
              </button>
            </Empty>
          ) : (
            <Status pair={pair} />
          )
        }
      </When>
      {pairing !== undefined && (
        <PairDialog
          session={session}
          pair={pairing.pair}
          onPaired={(given) => {
            setNotes(given);
            close();
          }}
          onClose={close}
        />
      )}
      {confirming !== undefined && (
        <Dialog title="Is this the real site?" onClose={close}>
          <DestroyForm
            verb="Confirm"
            name={confirming.name}
            onConfirmed={() => session.post('/site/confirm', {}).then(close)}
          >
            <p>
              This store was copied, moved or restored. Once it is confirmed, its writes, deletions and
              changes to users reach {confirming.name}. Never confirm a drill, and never start the original of
              a confirmed copy again.
            </p>
          </DestroyForm>
        </Dialog>
      )}
      {asked !== undefined && (
        <OrderDialog session={session} order={asked.order} pair={now ?? asked.pair} onClose={close} />
      )}
    </>
  );
}
