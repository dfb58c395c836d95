import { expect, test } from 'vitest';
import type { Config } from '../config/config.ts';
import { memoryPlan } from '../config/memory.ts';
import { configSchema } from '../config/schema.ts';
import { oneThread } from '../config/threads.ts';
import type { ProcessContext } from '../process/context.ts';
import { openTransferMemory } from './transfer_memory.ts';
import { Settings } from '../config/settings.ts';

const mib = 2 ** 20;

test.each([
  { budgetMiB: 4096, own: 1, sizeMiB: 8, reservedKiB: 512 + 3 * 256 },
  { budgetMiB: 4096, own: 4, sizeMiB: 8, reservedKiB: 512 + 6 * 256 },
  { budgetMiB: 4096, own: 4, sizeMiB: 64, reservedKiB: 512 + 6 * 512 },
  { budgetMiB: 512, own: 4, sizeMiB: 64, reservedKiB: 320 + 6 * 256 },
])(
  'an upload also reserves the blocks that its own shard nodes keep: %o',
  ({ budgetMiB, own, sizeMiB, reservedKiB }) => {
    const nodes = [0, 1, 2, 3].map((id) => ({ id, host: 'h', port: 1, path: 'p' }));
    const config = configSchema.parse({
      version: '1.0',
      nodes,
      rs: { data: 2, parity: 2 },
    }) as unknown as Config;
    const roles = { gateway: true, nodes: config.nodes.slice(0, own), dbs: [], isWholeStore: own === 4 };
    const machine = { isLinux: true, cores: 2, memoryBytes: Infinity, limitBytes: budgetMiB * mib };
    const memory = memoryPlan(config, { roles, machine, threads: oneThread });
    const transfers = openTransferMemory({
      memory,
      roles,
      settings: new Settings(config),
    } as unknown as ProcessContext)!;
    transfers.tryReserve({ direction: 'upload', sizeBytes: sizeMiB * mib, owner: 'key', isAnonymous: false });
    expect(transfers.stats().reservedBytes / 1024).toBe(reservedKiB);
  },
);
