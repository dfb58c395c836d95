import { beforeEach, expect, test } from 'vitest';
import { findingsOf } from '../../admin/cluster/findings.ts';
import { verdictOf } from '../../admin/cluster/verdict.ts';
import {
  diskArchiveRow,
  externalArchiveRow,
  type DiskArchiveReport,
} from '../../backend/state/archive_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import type { Config } from '../config/config.ts';
import { configSchema } from '../config/schema.ts';
import { Settings } from '../config/settings.ts';
import { viewArchives } from './archive_view.ts';

let state: MemoryState;
let nowMs: number;
const running = {
  state: 'running',
  index: 9,
  untilMs: 1,
  atMs: 0,
  lagMs: 500,
  bytes: 1,
  isIdle: true,
} as const;

beforeEach(() => {
  state = new MemoryState();
  nowMs = 0;
});

function open(disks: boolean): ReturnType<typeof viewArchives> {
  const config = configSchema.parse({ version: '1.0', archive: { disks } }) as unknown as Config;
  return viewArchives({ state, settings: new Settings(config), clock: () => nowMs });
}

test('a store without an archive gets a suggestion, and stays healthy', async () => {
  const view = open(false);
  const findings = findingsOf({ status: 'ok', suggestions: await view.suggestions() });
  expect(findings[0]?.remedy).toContain('archive.disks=true');
  expect([verdictOf(findings), await view.warnings()]).toEqual(['good', []]);
});

test.each<[Partial<DiskArchiveReport> | undefined, number, string, number | null]>([
  [undefined, 1, 'starting', null],
  [undefined, 20, 'behind', null],
  [{ state: 'starting', untilMs: 0 }, 0, 'starting', null],
  [{ state: 'starting', untilMs: 0, lagMs: 61_000 }, 0, 'behind', null],
  [{}, 9, 'current', 0.5],
  [{ isIdle: false }, 9, 'current', 9.5],
  [{}, 20, 'behind', 20.5],
  [{ lagMs: 16_000 }, 0, 'behind', 16],
  [{ problem: 'host-a' }, 0, 'failing', 0.5],
  [{ state: 'yielded' }, 0, 'yielded', 0.5],
  [{ state: 'waiting', untilMs: 0, problem: 'host-a' }, 0, 'waiting', null],
])('the report %j means after %i s: %s', async (...[report, seconds, expected, lag]) => {
  const view = open(true);
  if (report !== undefined) await diskArchiveRow.write(state, { ...running, ...report });
  nowMs = 1000 * seconds;
  expect(await view.archives()).toMatchObject([{ state: expected, lag_s: lag }]);
  expect(await view.warnings()).toHaveLength(['current', 'starting'].includes(expected) ? 0 : 1);
  expect(JSON.stringify(await view.warnings())).not.toContain('host-a');
});

test.each([true, false])(
  'an old external archive is a warning if it ran as a service: %s',
  async (isContinuous) => {
    await externalArchiveRow.write(state, { untilMs: 0, isContinuous });
    nowMs = 600_000;
    expect(await open(false).archives()).toEqual([{ kind: 'external', state: 'behind', lag_s: 600 }]);
    expect(await open(false).warnings()).toHaveLength(Number(isContinuous));
  },
);
