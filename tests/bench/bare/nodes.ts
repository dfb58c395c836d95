import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { streamOf } from '../../../shards/single_calls.ts';
import type { ServerTls } from '../../../transport/driver.ts';
import { dialPeer } from '../../../transport/peer.ts';
import { listenTransport } from '../../../transport/server.ts';
import type { Disk } from './disks.ts';

export interface NodeOptions {
  readonly driver: 'http3' | 'http2' | 'tls';
  /** Ports of all nodes on 127.0.0.1. */
  readonly ports: readonly number[];
  /** Position of this process in `ports`. */
  readonly self: number;
  /** For the name `node.bare.s3d`, which all nodes share. */
  readonly tls: ServerTls;
  readonly secretHex: string;
}

/** Serves this process's disk to the others, and returns the disks of all nodes. */
export async function joinNodes(
  own: Disk,
  { driver, ports, self, tls, secretHex }: NodeOptions,
): Promise<Disk[]> {
  const common = {
    driver,
    tls,
    host: '127.0.0.1',
    self: 'node',
    clusterId: 'bare',
    secret: Buffer.from(secretHex, 'hex'),
  };
  await listenTransport({
    ...common,
    port: ports[self]!,
    handlers: {
      calls: {
        put: async ({ header, body }) => {
          const pieces = await Array.fromAsync(body);
          await own.put(Buffer.from(header).toString(), pieces);
          for (const piece of pieces) bufferPool.sent(piece);
          return {};
        },
        get: async ({ header }) => ({ body: streamOf(await own.get(Buffer.from(header).toString())) }),
      },
    },
  });
  const options = { deadlineMs: 60_000, lane: 'bulk' } as const;
  return Promise.all(
    ports.map(async (port, node): Promise<Disk> => {
      if (node === self) return own;
      const peer = dialPeer({ ...common, port, peer: 'node' });
      await peer.connected(options.deadlineMs);
      return {
        put: async (name, pieces) => {
          await peer.call('put', { header: Buffer.from(name), body: streamOf(pieces) }, options);
        },
        get: async (name) =>
          Array.fromAsync((await peer.call('get', { header: Buffer.from(name) }, options)).body),
      };
    }),
  );
}
