import assert from 'node:assert/strict';
import type { Position } from '../../wal/append_log.ts';
import { LogFullError } from '../../wal/errors.ts';
import { Log } from '../../wal/log.ts';
import type { Random } from '../../base/files/testing/simulated_disk.ts';
import { isCrash, openSimulatedLog } from '../../shards/store/testing/simulated_files.ts';
import { isDiskTrouble, type Subject } from './crashes.ts';

interface Appended {
  readonly text: string;
  /** Set when the record was acknowledged, or found after the process had ended. */
  position: Position | undefined;
  /** Whether it was refused for lack of space. Then it must never be found. */
  refused: boolean;
}

interface Ledger {
  readonly appended: Appended[];
  acknowledged: number;
  /** Segments up to this one may have been deleted. */
  dropped: number;
}

function textOf(number: number): string {
  return `<${String(number).padStart(3, '0')}>`;
}

/** Appends records, some in parallel, starts new segments and deletes old ones. */
async function work(log: Log, ledger: Ledger, random: Random): Promise<void> {
  // Records of the same size can replace each other exactly.
  const alike = random.chance(0.3);
  const unsynced: { entry: Appended; position: Position | undefined }[] = [];
  for (let step = 0; step < 8; step += 1) {
    const together = Array.from({ length: 1 + random.below(4) }, async () => {
      const entry: Appended = { text: textOf(ledger.appended.length), position: undefined, refused: false };
      ledger.appended.push(entry);
      const payload = Buffer.from(alike ? entry.text.repeat(60) : entry.text.repeat(1 + random.below(150)));
      try {
        const defersSync = random.chance(0.4);
        const [position] = await log.append([{ type: 1, key: Buffer.from(entry.text), payload }], {
          defersSync,
        });
        unsynced.push({ entry, position });
        if (defersSync) return;
        // Appends resolve in their order, and this one vouches for all before it.
        for (const earlier of unsynced.splice(0)) earlier.entry.position = earlier.position;
        ledger.acknowledged += 1;
      } catch (error) {
        entry.refused = error instanceof LogFullError;
        if (!entry.refused) throw error;
      }
    });
    for (const outcome of await Promise.allSettled(together))
      if (outcome.status === 'rejected') throw outcome.reason;
    if (random.chance(0.2)) {
      await log.roll().catch((error: unknown) => {
        if (!(error instanceof LogFullError)) throw error;
      });
    }
    if (random.chance(0.2)) await log.syncIfQuiet().then(() => log.syncIfQuiet());
    const oldest = log.segments[0];
    if (random.chance(0.1) && oldest?.sealed === true) {
      ledger.dropped = oldest.id;
      await log.dropSegment(oldest.id);
    }
  }
}

export const logSubject: Subject<Ledger> = {
  name: 'log',
  empty: () => ({ appended: [], acknowledged: 0, dropped: 0 }),
  copy: ({ appended, ...rest }) => ({ appended: appended.map((entry) => ({ ...entry })), ...rest }),
  acknowledged: ({ acknowledged }) => acknowledged,

  async live({ world, disk }, random) {
    let log: Log | undefined;
    try {
      // `check` opens the log without this option, as older releases do.
      log = await openSimulatedLog(disk, { preallocatedBytes: random.chance(0.4) ? 4096 : 0 });
      await work(log, world, random);
    } catch (error) {
      if (!isCrash(error) && !isDiskTrouble(error)) throw error;
    } finally {
      await log?.close().catch((error: unknown) => {
        if (!isCrash(error) && !isDiskTrouble(error)) throw error;
      });
    }
  },

  async check({ world, disk }) {
    const log = await openSimulatedLog(disk);
    const found = new Map<string, Position>();
    const order: number[] = [];
    assert.deepEqual(log.recovery.damaged, []);
    for await (const item of log.scan()) {
      if (item.kind === 'damage') throw new Error(`damage in segment ${item.segment}: ${item.reason}`);
      const text = Buffer.from(item.record.key).toString();
      assert.equal(Buffer.from(item.record.payload).toString().replaceAll(text, ''), '');
      found.set(text, item.position);
      order.push(Number(text.slice(1, -1)));
    }
    assert.deepEqual(
      order,
      [...order].sort((a, b) => a - b),
      'records come back in another order',
    );
    for (const entry of world.appended) {
      const { text, position, refused } = entry;
      const seen = found.get(text);
      if (refused) assert.equal(seen, undefined, `${text} was refused, and is there`);
      if (position !== undefined && position.segment > world.dropped) {
        assert.deepEqual(seen, position, `${text} was acknowledged`);
        assert.equal(Buffer.from((await log.read(position)).key).toString(), text);
      }
      // A record that was found once must be found from now on.
      entry.position = seen ?? entry.position;
    }
    await log.close();
  },

  async open({ disk }) {
    await (await openSimulatedLog(disk)).close();
  },
};
