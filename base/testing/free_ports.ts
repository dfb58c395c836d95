import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** The ports of a block that test configs use, as offsets from its first one. Admin listeners are 1000 above S3. */
const usedOffsets = [0, 1, 2, 3, 4, 21, 22, 23, 31, 32, 33, 40, 41, 42, 43, 44, 1000, 1001, 1002, 1003, 1004];
/** A listener on this port of a block tells other processes that the block is taken, even while its servers are down. */
const lockOffset = 99;
/** A process keeps this many blocks. Older ones belong to tests that have ended. */
const maxHeld = 8;
const held: Server[] = [];

/**
 * Returns a port P such that P to P+98 and P+1000 to P+1098 are reserved for this process. They are below the ephemeral
 * range, so that no outgoing connection takes one of them.
 */
export async function freePortBlock(): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt++) {
    // Blocks begin in odd thousands only, so that their upper halves are not part of other blocks.
    const base = 11_000 + randomInt(10) * 2000 + randomInt(10) * 100;
    const lock = await listenOn(base + lockOffset);
    if (lock === undefined) continue;
    const free = await Promise.all(usedOffsets.map((offset) => isFree(base + offset)));
    if (free.every(Boolean)) {
      if (held.push(lock.unref()) > maxHeld) held.shift()?.close();
      return base;
    }
    lock.close();
  }
  throw new Error('no block of free ports was found');
}

/** Returns up to 99 ports that are reserved for this process. */
export async function freePorts(count: number): Promise<number[]> {
  const base = await freePortBlock();
  return Array.from({ length: count }, (_, offset) => base + offset);
}

/** Returns undefined if the port is in use. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(undefined));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  if (server !== undefined) await new Promise((resolve) => server.close(resolve));
  return server !== undefined;
}
