import { Buffer } from 'node:buffer';
import { describe, expect, it } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { TransportError } from '../../../transport/errors.ts';
import { maxNoticeBytes, maxQueuedNoticeBytes, mib } from '../../../transport/limits.ts';
import { endless, forever, turn, until } from '../../../transport/testing/bodies.ts';
import { type Rig, echo } from '../../../transport/testing/rig.ts';
import { listenSilently } from '../../../transport/testing/silent_server.ts';
import type { OwnRig } from './flow.ts';

/** Tests of connecting, disconnecting and notices. */
export function connectionContract(rig: Rig, ownRig: OwnRig): void {
  describe.concurrent('connections', () => {
    it('says when it is up and down, and comes back when its peer does', async (context) => {
      const rig = ownRig(context);
      // While the server is down, another process could get a port that the system has chosen.
      const first = await rig.serve({ echo }, { port: await freePortBlock() });
      const states: string[] = [];
      const peer = rig.dial(first.port, { onState: (state) => states.push(state) });
      await peer.call('echo', {}, { deadlineMs: 60_000 });
      expect(peer.state).toBe('up');
      await first.close();
      await until(() => peer.state === 'down');
      await rig.serve({ echo }, { port: first.port });
      await peer.connected(60_000);
      await peer.call('echo', {}, { deadlineMs: 60_000 });
      expect(states).toEqual(['up', 'down', 'up']);
    });

    it('fails calls under way when the connection is lost, and calls to nobody by their deadline', async (context) => {
      const rig = ownRig(context);
      const server = await rig.serve({ wait: forever });
      const peer = rig.dial(server.port);
      const call = peer.call('wait', {}, { deadlineMs: 60_000 });
      const uploading = peer.call('wait', { body: endless() }, { deadlineMs: 60_000, lane: 'bulk' });
      await peer.connected(60_000);
      const both = Promise.allSettled([call, uploading]);
      await server.close();
      for (const result of await both) {
        expect(result).toMatchObject({ status: 'rejected', reason: { code: 'unreachable' } });
      }
      const failure = await peer.call('wait', {}, { deadlineMs: 500 }).catch((error: unknown) => error);
      expect(['unreachable', 'deadline']).toContain((failure as TransportError).code);
    });

    it('fails what is under way when it is closed, and everything after', async (context) => {
      const rig = ownRig(context);
      const peer = await rig.pair({ wait: forever });
      await peer.connected(60_000);
      const call = peer.call('wait', {}, { deadlineMs: 60_000 });
      const closing = peer.close();
      await expect(call).rejects.toBeInstanceOf(TransportError);
      await closing;
      await expect(peer.call('wait', {}, { deadlineMs: 60_000 })).rejects.toMatchObject({
        code: 'cancelled',
      });
      expect(peer.state).toBe('down');
    });

    it('suspects a silent peer after a second and gives it up after five', async (context) => {
      const rig = ownRig(context);
      const silent = await listenSilently(rig.driver);
      rig.onClose(() => silent.close());
      const changes: { state: string; atMs: number }[] = [];
      // The silence of a lane begins with its handshake, which may be long before the peer is up.
      const dialedMs = performance.now();
      const peer = rig.dial(silent.port, {
        onState: (state) => changes.push({ state, atMs: performance.now() }),
      });
      await until(() => changes.some(({ state }) => state === 'down'));
      const [, suspect, down] = changes;
      expect(changes.slice(0, 3).map(({ state }) => state)).toEqual(['up', 'suspect', 'down']);
      expect((suspect?.atMs ?? 0) - dialedMs).toBeGreaterThan(1000);
      expect((down?.atMs ?? 0) - dialedMs).toBeGreaterThan(5000);
      await peer.close();
    });

    it('closes with calls under way, in bounded time', async (context) => {
      const rig = ownRig(context);
      const server = await rig.serve({ wait: forever });
      const peer = rig.dial(server.port);
      // The end of the server must not wait for this deadline, which is longer than the test may take.
      const call = peer.call('wait', {}, { deadlineMs: 600_000 }).catch((error: unknown) => error);
      await peer.connected(60_000);
      await server.close();
      expect(await call).toMatchObject({ code: 'unreachable' });
    });
  });

  describe('notices', () => {
    it('arrive in order', async () => {
      const got: number[] = [];
      const all = Promise.withResolvers<undefined>();
      const peer = await rig.pair({
        calls: {},
        notices: {
          count: (from, payload) => {
            expect(from).toBe('gateway-1');
            got.push(Buffer.from(payload).readUInt32BE(0));
            if (got.length === 10_000) all.resolve(undefined);
          },
        },
      });
      await peer.connected(60_000);
      for (let i = 0; i < 10_000; i++) {
        const payload = Buffer.alloc(i % 100 === 0 ? 50_000 : 4);
        payload.writeUInt32BE(i);
        // Notices are dropped when the buffer is full, so wait until there is space.
        while (!peer.notify('count', payload)) await turn();
      }
      await all.promise;
      expect(got).toEqual(Array.from({ length: 10_000 }, (_, i) => i));
    });

    it('are dropped, and say so, when there is no connection or too much waits', async () => {
      const peer = await rig.pair({ calls: { echo }, notices: { big: () => undefined } });
      expect(peer.notify('big', Buffer.alloc(1))).toBe(false);
      await peer.connected(60_000);
      expect(peer.notify('big', Buffer.alloc(maxNoticeBytes + 1))).toBe(false);
      let taken = 0;
      while (peer.notify('big', Buffer.alloc(mib))) taken += mib;
      expect(taken).toBeGreaterThan(maxQueuedNoticeBytes / 2);
      expect(taken).toBeLessThanOrEqual(maxQueuedNoticeBytes);
      await until(() => peer.notify('big', Buffer.alloc(mib)));
      await peer.call('echo', {}, { deadlineMs: 60_000 });
    });

    it('survive a handler that throws', async () => {
      const second = Promise.withResolvers<undefined>();
      let count = 0;
      const peer = await rig.pair({
        calls: {},
        notices: {
          bad: () => {
            if (++count === 2) second.resolve(undefined);
            throw new Error('notice');
          },
        },
      });
      await peer.connected(60_000);
      peer.notify('bad', Buffer.alloc(1));
      peer.notify('bad', Buffer.alloc(1));
      await second.promise;
    });
  });
}
