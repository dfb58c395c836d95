import type { Suggestion } from '../../admin/cluster/api.ts';
import { unread } from '../../admin/cluster/verdict.ts';
import { referenceAudit } from '../../backend/engine/rows/reference_rows.ts';
import { undoLogs } from '../../backend/engine/rows/undo_rows.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { undoSwitch } from '../../backend/state/undo_switch.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../../base/text/counted.ts';
import { sharedReading } from '../metrics/reading.ts';
import { healthReading, type Feature } from './feature.ts';

/** Buckets whose windows are looked at for a suggestion. */
const maxLogs = 1000;

const notEnabled: Suggestion = {
  problem: "deleted objects can't be brought back, and each copy writes all its bytes",
  remedy: "run 's3d admin undo enable' once you are sure not to go back to a release before 0.23",
};

/** Tells `health` what the undo windows and the audit of references have to say. */
export const undo: Feature = {
  warnings: ({ engine }) => {
    const read = sharedReading(
      async () => (await referenceAudit.read(engine.state))?.broken ?? 0,
      healthReading,
    );
    return async () => {
      const broken = await read();
      if (broken === undefined) return [unread('the audit of references')];
      if (broken === 0) return [];
      const copies = counted(broken, 'copy has', 'copies have');
      return [
        `${copies} lost the content that was shared; delete what can't be read, and run 's3d admin jobs run references'`,
      ];
    };
  },
  suggestions: ({ engine }) => {
    const read = sharedReading(() => readSuggestions(engine.state), { waitMs: 1000 });
    return async () => (await read()) ?? [];
  },
};

async function readSuggestions(state: GlobalState): Promise<Suggestion[]> {
  if ((await undoSwitch.read(state)) === undefined) return [notEnabled];
  const { items } = await state.scan({ table: 'state', prefix: undoLogs.key, limit: maxLogs });
  const holding = items.map(({ value }) => undoLogs.decode(value)).filter((log) => log.holdsScarceSpace);
  if (holding.length === 0) return [];
  const bytes = readableBytes(holding.reduce((sum, log) => sum + log.bytes, 0));
  return [
    {
      problem: `disks are nearly full, and the undo windows that you have set keep ${bytes} of deleted objects`,
      remedy:
        "add disks, or shorten a window with 's3d admin undo window'; 's3d admin undo status' lists them",
    },
  ];
}
