import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { SitePair, SiteState } from '../../admin/sites/api.ts';
import { sidesOf, troublesOf } from '../../base/text/site_status.ts';
import { hasCode } from '../api/http.ts';
import type { Session } from '../api/session.ts';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { Name, Sentence } from '../ui/parts.tsx';
import { lackOf } from './status.tsx';

export type Order = 'Fail over' | 'Fail back' | 'Unpair';

interface Wording {
  readonly path: string;
  readonly question: string;
  readonly effect: string;
  /** What may be lost by force. */
  readonly risks: readonly string[];
}

function wordingOf(order: Order, pair: SitePair): Wording {
  const { name } = pair;
  const lacks = (sides: readonly (readonly [string, SiteState])[]): string =>
    sides
      .map(
        ([site, side]) =>
          `${side === pair.here ? 'This site' : `The site ${site}`} lacks ${lackOf(pair, side)}.`,
      )
      .join(' ');
  const sides = sidesOf(pair);
  const wordings: Record<Order, Wording> = {
    'Fail over': {
      path: '/site/failover',
      question: 'Fail over to this site?',
      effect: `The site ${name} will be fenced: it then still serves reads, but refuses writes. Move the clients' address here when this page says that this site has taken over.`,
      risks: [
        lacks(sides.slice(0, 1)),
        `If ${name} never returns, what hasn't arrived is lost for good. So are its last changes to users and settings: a key that was just revoked there may still work here.`,
        `Until ${name} learns of the fence, it takes writes from the clients that reach it. Stop it if you can.`,
      ],
    },
    'Fail back': {
      path: '/site/failback',
      question: 'Let both sites take writes again?',
      effect:
        "The fence is lifted as soon as the fenced site has caught up. Move the clients' address back when this page shows that both take writes.",
      risks: [
        lacks(sides.filter(([, side]) => side.writes !== 'open')),
        "The fence is lifted although the site may not have caught up. Its clients may then read old objects, write over newer ones, and use keys that were revoked. What hasn't arrived is lost if the site that has it never returns.",
      ],
    },
    Unpair: {
      path: '/site/unpair',
      question: `Unpair from ${name}?`,
      effect:
        'Nothing is replicated any more, not even a revocation. Both sites keep their objects, users and versioning, and both take writes.',
      risks: [
        lacks(sides),
        'What waits is never sent, including changes to users and settings.',
        `If ${name} can't be reached, it isn't told, and keeps a fence that it has. Unpair it there too.`,
      ],
    },
  };
  return wordings[order];
}

/** Confirms an order. Force is a second step, which is offered only when the plain order was refused or still waits. */
export function OrderDialog(props: {
  readonly session: Session;
  readonly order: Order;
  readonly pair: SitePair;
  readonly onClose: () => void;
}): VNode {
  const { session, order, pair, onClose } = props;
  const [isRefused, setRefused] = useState(false);
  const [isForcing, setForcing] = useState(false);
  const { path, question, effect, risks } = wordingOf(order, pair);
  const [accept, setAccept] = useState(false);
  const canAsk = order !== 'Unpair' && pair.error === null && !pair.needs_confirmation;
  const unsendable = canAsk
    ? troublesOf(pair, { withComparisons: false, details: 'page "Replication"' })
    : [];
  const give = async (force: boolean): Promise<void> => {
    try {
      await session.post(path, { force, ...(accept && !force && { accept }) });
    } catch (error) {
      if (hasCode(error, 'InvalidPairState')) setRefused(true);
      throw error;
    }
    onClose();
  };
  if (isForcing) {
    return (
      <Dialog key="force" title={`${order} by force?`} onClose={onClose}>
        <DestroyForm verb={`${order} by force`} name={pair.name} onConfirmed={() => give(true)}>
          <div class="notice bad stack">
            {risks.map((risk) => (
              <Sentence text={risk} />
            ))}
          </div>
        </DestroyForm>
      </Dialog>
    );
  }
  const waiting = { 'Fail over': [pair.here], 'Fail back': [pair.here, pair.there], Unpair: [] }[order];
  return (
    <Dialog title={question} onClose={onClose}>
      <Form verb={order} isDestructive={order !== 'Fail back'} onSubmit={() => give(false)}>
        <p>{effect}</p>
        {unsendable.length > 0 && (
          <>
            <ul class="notice bad stack" aria-label="What can't be sent">
              {unsendable.map((trouble) => (
                <li>
                  <Name text={trouble} />
                </li>
              ))}
            </ul>
            <label>
              <input
                type="checkbox"
                checked={accept}
                onChange={(event) => setAccept(event.currentTarget.checked)}
              />
              Go on without this, but wait for all the rest.
            </label>
          </>
        )}
      </Form>
      {(isRefused || waiting.some(({ writes }) => writes === 'opening')) && (
        <button onClick={() => setForcing(true)}>Use force…</button>
      )}
    </Dialog>
  );
}
