import { arrayOf, boolean, mapOf, number, optional, text } from '../state/fields.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defineRow, type ValueOf } from '../state/row.ts';

/** The backups that the schedule has written. It deletes no others. */
export const scheduleRow = defineRow({
  key: 'backup:schedule',
  kind: 'backup schedule',
  version: 1,
  fields: {
    /** Start of the last attempt, by the store's clock. */
    triedMs: number,
    hasFailed: boolean,
    /** Oldest first. Each is listed before it is written. */
    backups: arrayOf(
      mapOf({
        location: text,
        host: text,
        name: text,
        versionId: optional(text),
        startedMs: number,
        isVerified: boolean,
      }),
    ),
  },
});

export type Schedule = ValueOf<typeof scheduleRow>;

export const noSchedule: Schedule = { triedMs: 0, hasFailed: false, backups: [] };

/** Returns the start of the newest verified backup, or undefined if there is none. */
export function lastBackupMs({ backups }: Schedule): number | undefined {
  return backups.findLast(({ isVerified }) => isVerified)?.startedMs;
}

/** Returns the starts of the newest `keep` verified backups, oldest first. */
export async function retainedBackups(state: GlobalState, keep: number): Promise<number[]> {
  const { backups } = (await scheduleRow.read(state)) ?? noSchedule;
  return backups
    .filter(({ isVerified }) => isVerified)
    .slice(-keep)
    .map(({ startedMs }) => startedMs)
    .toSorted((a, b) => a - b);
}
