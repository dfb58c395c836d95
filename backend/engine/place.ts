/** Tells a paired site from its copies, which have its keys. control/sites/README.md says what a copy may not do. */
import { isDeepStrictEqual } from 'node:util';
import { reusedFor } from '../../base/async/reused_for.ts';
import { ownText } from '../../base/files/text_file.ts';
import { essential } from '../../s3db/database.ts';
import { arrayOf, converted, mapOf, optional, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { auditHaltedKey, lastDecision } from '../state/lineage.ts';
import { defineRow } from '../state/row.ts';

/** For each disk that answers, by its name, an ID that no copy of the disk has. */
export type DiskIds = Readonly<Record<string, string>>;

/** Why a store sends nothing to its paired site. `unsure`: too few disks answer to tell whether it is a copy. */
export type Hold = 'copied' | 'unsure' | 'restored';

/** What changes with each restore that the store knows of, and with each confirmed copy. */
export interface Origin {
  readonly halt?: string | undefined;
  readonly decision: string;
  readonly confirmation?: string | undefined;
}

interface PlaceRow {
  readonly disks: DiskIds;
  /** Random, and replaced whenever an operator confirms a copy. */
  readonly confirmation?: string | undefined;
  /** The restore that an operator has confirmed while deletion was still halted. */
  readonly restore?: { readonly halt: string; readonly decision: string } | undefined;
}

export const placeRow = defineRow<PlaceRow>({
  key: 'site:place',
  kind: 'place of the site',
  version: 1,
  fields: {
    disks: converted(arrayOf(mapOf({ name: text, id: text })), {
      read: (disks): DiskIds => Object.fromEntries(disks.map(({ name, id }) => [name, id])),
      write: (disks) => Object.entries(disks).map(([name, id]) => ({ name, id })),
    }),
    confirmation: optional(text),
    restore: optional(mapOf({ halt: text, decision: text })),
  },
});

const ifReal = "if it is the real site and no drill, run 's3d admin site confirm'";

/** They name no site, because `/health` is public. */
export const holdTexts: Readonly<Record<Hold, string>> = {
  copied: `this store is a copy of a paired site, or was moved to other disks, so it sends nothing to the other site; ${ifReal}`,
  unsure: `too few disks answer to tell this store from a copy, so it sends nothing to its paired site; ${ifReal}`,
  restored: `this store was restored, so it sends nothing to its paired site; ${ifReal} or 's3d admin audit resume'`,
};

const attempts = 5;
const askMs = 1000;

/** Compares the store's disks with those on which it was paired. One disk that is still the same proves it to be no copy. */
export class Place {
  readonly #state: GlobalState;
  readonly #ask: (() => Promise<DiskIds>) | undefined;
  /** A running process doesn't turn into a copy, so the disks are asked only until one has matched. */
  #isOriginal = false;

  /** @param ask undefined if copies can't be told */
  constructor(state: GlobalState, ask: (() => Promise<DiskIds>) | undefined) {
    this.#state = state;
    this.#ask = ask && reusedFor(askMs, ask);
  }

  async hold(): Promise<Hold | undefined> {
    const ofCopy = await this.holdOfCopy();
    if (ofCopy !== undefined) return ofCopy;
    const restore = await this.#restore();
    if (restore === undefined) return undefined;
    return isDeepStrictEqual(restore, (await placeRow.read(this.#state))?.restore) ? undefined : 'restored';
  }

  async holdOfCopy(): Promise<Exclude<Hold, 'restored'> | undefined> {
    if (this.#isOriginal || this.#ask === undefined) return undefined;
    const marked = Object.entries((await placeRow.read(this.#state))?.disks ?? {});
    if (marked.length === 0) return undefined;
    const found = await this.#ask();
    const ids = new Set(Object.values(found));
    if (!marked.some(([, id]) => ids.has(id)))
      return 2 * marked.filter(([name]) => name in found).length > marked.length ? 'copied' : 'unsure';
    this.#isOriginal = true;
    return undefined;
  }

  async origin(): Promise<Origin> {
    // `audit resume` ends the halt and changes the decision in one batch. In this order, one of the two is always seen.
    const halt = await this.#state.get('state', auditHaltedKey);
    const [decision, row] = await Promise.all([lastDecision(this.#state), placeRow.read(this.#state)]);
    return { halt: halt && ownText(halt), decision, confirmation: row?.confirmation };
  }

  isMarked(): Promise<boolean> {
    return this.#state.exists('state', placeRow.key);
  }

  /** Records the present disks, including new and replaced ones, unless this is a copy. */
  async mark(): Promise<void> {
    if (this.#ask === undefined) return;
    const from = await placeRow.find(this.#state);
    if ((await this.holdOfCopy()) !== undefined) return;
    const disks = { ...from?.row.disks, ...(await this.#ask()) };
    if (isDeepStrictEqual(disks, from?.row.disks ?? {})) return;
    // If another gateway comes first, it has recorded the same.
    const change = { from, to: { ...from?.row, disks }, conditions: [essential] };
    if (await placeRow.replace(this.#state, change)) this.#isOriginal = true;
  }

  /**
   * Ends a hold, because an operator says that this is the real site.
   * @param confirmation a random text
   * @returns false if no disk answers, or others keep changing the row
   */
  async confirm(confirmation: string): Promise<boolean> {
    const disks = (await this.holdOfCopy()) === undefined ? undefined : await this.#ask?.();
    if (disks !== undefined && Object.keys(disks).length === 0) return false;
    const restore = await this.#restore();
    return placeRow.update(this.#state, {
      change: (row) => ({ disks: {}, ...row, ...(disks && { disks, confirmation }), restore }),
      attempts,
      conditions: [essential],
    });
  }

  async #restore(): Promise<PlaceRow['restore']> {
    const halt = await this.#state.get('state', auditHaltedKey);
    return halt && { halt: ownText(halt), decision: await lastDecision(this.#state) };
  }
}
