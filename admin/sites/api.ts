import { z } from 'zod';
import { pair, pairRequest } from '../../control/sites/shapes.ts';
import { named, outcome, text, type Routes } from '../http/route.ts';

export type { PairRequest, SitePair, SiteState } from '../../control/sites/shapes.ts';

const force = (effect: string) => z.strictObject({ force: z.boolean().optional().describe(effect) });
const accept = z
  .boolean()
  .optional()
  .describe(
    "Goes on without what can't be sent, but waits for all the rest. `has_all_sendable` shows when that has arrived.",
  );

/** Two stores that have the same buckets, settings and identities. */
export const sites = {
  'GET /site': {
    id: 'getSiteStatus',
    summary: 'Asks the paired site, and returns how far each of the two is behind.',
    answer: named('SiteStatus', { pair: pair.nullable() }),
  },
  'POST /site/pair': {
    id: 'pairSite',
    summary: 'Pairs this store with another s3d, or pairs it again. Every bucket of both gets versioning.',
    body: pairRequest,
    maxBodyBytes: 1024 ** 2,
    answer: named('SitePaired', { notes: z.array(text) }),
  },
  'POST /site/confirm': {
    id: 'confirmSite',
    summary:
      'Declares a copied, moved or restored store to be the real site, so that it sends to the other one again. Never call it in a drill.',
    answer: named('SiteConfirmed', {
      was_needed: z.boolean().describe('False if the store was the real site already.'),
    }),
  },
  'POST /site/failover': {
    id: 'failOverSite',
    summary:
      'Lets this site take over, and fences the other one against writes. `GET /site` shows when that holds.',
    body: force("Takes over at once, also if the other site can't be reached.").extend({ accept }),
    status: 202,
    answer: outcome,
  },
  'POST /site/failback': {
    id: 'failBackSite',
    summary: 'Lifts the fence as soon as the fenced site has caught up.',
    body: force('Lifts it at once.').extend({ accept }),
    status: 202,
    answer: outcome,
  },
  'POST /site/unpair': {
    id: 'unpairSite',
    summary: 'Takes the pair apart. Both sites keep what they have.',
    body: force("Drops what waits, and doesn't need the other site."),
    status: 202,
    answer: outcome,
  },
} satisfies Routes;
