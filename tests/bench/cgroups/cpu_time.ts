import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { cpuSeconds } from '../process_cpu.ts';
import { startLimitedStore } from './limited_store.ts';
import { print } from '../print.ts';

const maxRatio = 1.3;
const pairs = { warmUp: 200, measured: 1000 };

/** Measures serial PUTs and GETs of 16 KiB with and without a limit. The stores take turns, so other load hits all alike. */
export async function compareCpuTime(diskCount: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const stores = [];
  for (const limitMiB of [undefined, 512, 1024]) {
    const { server, connect } = await startLimitedStore(stack, { diskCount, limitMiB, gateways: 1 });
    stores.push({ limitMiB, pid: server.pid, client: connect(), seconds: 0 });
  }
  for (let pair = -pairs.warmUp; pair < pairs.measured; pair += 1) {
    const body = randomBytes(16 * 1024);
    for (const store of stores) {
      if (pair === 0) store.seconds -= await cpuSeconds([store.pid]);
      await store.client.put(`key${pair}`, body);
      await store.client.check(`key${pair}`, body);
    }
  }
  for (const store of stores) store.seconds += await cpuSeconds([store.pid]);
  const freeSeconds = stores[0]?.seconds ?? NaN;
  for (const { limitMiB, seconds } of stores) {
    const name = limitMiB === undefined ? 'no limit' : `${limitMiB} MiB`;
    const ms = (1000 * seconds) / (2 * pairs.measured);
    print(`  ${name}: ${ms.toFixed(2)} ms a request, ${(seconds / freeSeconds).toFixed(2)} times`);
  }
  assert(
    stores.every(({ seconds }) => seconds <= maxRatio * freeSeconds),
    `the target is ${maxRatio} times`,
  );
}
