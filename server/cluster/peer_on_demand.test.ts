import { expect, it, vi } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { bodyOf } from '../../transport/bodies.ts';
import { PeerOnDemand } from './peer_on_demand.ts';

it('connects for a call, hangs up when idle, and never connects after it was closed', async () => {
  const clock = new ManualClock();
  const events: unknown[] = [];
  const header = new Uint8Array();
  const peer = new PeerOnDemand({
    clock,
    idleMs: 1000,
    onCloseError: (error) => events.push(error),
    dial: () => {
      events.push('dial');
      return {
        call: async () => ({ header, body: bodyOf(header) }),
        close: async () => void events.push('close'),
      };
    },
  });
  const call = () => peer.call('any', {}, { deadlineMs: 100 });
  expect(events).toEqual([]);
  for (let i = 0; i < 2; i += 1) {
    await call();
    await clock.advance(900);
  }
  expect(events).toEqual(['dial']);
  await clock.advance(100);
  await call();
  await peer.close();
  await expect(call()).rejects.toMatchObject({ code: 'unreachable' });
  expect(events).toEqual(['dial', 'close', 'dial', 'close']);
});

it('stays connected while a call is under way, as the put of a large shard at a low rate is for hours', async () => {
  const clock = new ManualClock();
  const header = new Uint8Array();
  const answer = Promise.withResolvers<undefined>();
  const close = vi.fn(async () => undefined);
  const call = async (method: string) => {
    if (method === 'slow') await answer.promise;
    return { header, body: bodyOf(header) };
  };
  const peer = new PeerOnDemand({
    clock,
    idleMs: 1000,
    onCloseError: vi.fn(),
    dial: () => ({ call, close }),
  });
  const slow = peer.call('slow', {}, { deadlineMs: 100 });
  await peer.call('quick', {}, { deadlineMs: 100 });
  await clock.advance(5000);
  answer.resolve(undefined);
  await slow;
  await clock.advance(900);
  expect(close).not.toHaveBeenCalled();
  await clock.advance(100);
  expect(close).toHaveBeenCalledOnce();
});
