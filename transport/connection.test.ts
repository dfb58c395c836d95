import { expect, it } from 'vitest';
import { PeerConnection } from './connection.ts';
import type { ByteStreamEvents, Connection } from './driver.ts';
import { http2Driver } from './drivers/http2.ts';

// After a GOAWAY, the HTTP/3 library reports the loss of a connection but leaves its streams open.
it.each(['opened', 'written'])(
  'gives up at once if the connection is lost when the stream of its first lane is %s',
  async (moment) => {
    let lose = (_error: Error) => {};
    let events: ByteStreamEvents | undefined;
    const loseAt = (now: string) => now === moment && lose(new Error('the peer went away'));
    const connection: Connection = {
      via: 'http3',
      onLost: (listener) => (lose = listener),
      close: () => Promise.resolve(),
      openStream: () => {
        loseAt('opened');
        return Promise.resolve({
          start: (given) => (events = given),
          write: () => Boolean(setImmediate(loseAt, 'written')),
          end: () => {},
          destroy: () => setImmediate(() => events?.onClose(undefined)),
        });
      },
    };
    const opening = PeerConnection.open({
      driver: { ...http2Driver, connect: () => Promise.resolve(connection) },
      self: 'gateway-1',
      peer: 'node-1',
      clusterId: 'c-1',
      secret: Buffer.alloc(32),
      connect: { host: '127.0.0.1', port: 1, servername: 'node-1', timeoutMs: 1000 },
      onSuspect: () => {},
      onStalled: () => {},
      onLost: () => {},
    });
    // The time limit of the handshake would give `deadline`.
    await expect(opening).rejects.toMatchObject({ code: 'unreachable' });
  },
);
