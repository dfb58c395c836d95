import { afterEach, expect, it } from 'vitest';
import { bodyOf } from './bodies.ts';
import { encodeMethod } from './client_lane.ts';
import { PipeNetwork } from './testing/pipe.ts';
import { decodeNamed, flagEnd, frameType } from './frame.ts';
import { initialWindowBytes, overdraftBytes } from './limits.ts';
import { rawFrame, type RawLane } from './testing/raw_lane.ts';
import { clusterId, Rig, secret } from './testing/rig.ts';
import type { Handler } from './transport.ts';

const rig = new Rig({ driver: () => new PipeNetwork().driver, secure: false });
afterEach(() => rig.close());

const mostBytes = initialWindowBytes + overdraftBytes;
const source: Handler = async () => ({ body: bodyOf(Buffer.alloc(mostBytes)) });

/** Begins a call on a lane whose HELLO has no flags, like that of version 0.7.0. */
async function rawCall(handler: Handler): Promise<RawLane> {
  const lane = await rig.raw((await rig.serve({ handler })).port);
  await lane.authenticate({ from: 'gateway-1', to: 'node-1', clusterId, secret, kind: 'bulk' });
  await lane.frame(frameType.accept);
  const deadline = Buffer.from([0, 1, 0, 0]);
  lane.write(rawFrame(frameType.request, Buffer.concat([deadline, encodeMethod('handler')]), { id: 1 }));
  return lane;
}

it('sends a body that ends within the overdraft as one frame, in both directions', async () => {
  const sizes: number[] = [];
  const peer = await rig.pair({
    exchange: async (call) => {
      for await (const chunk of call.body) sizes.push(chunk.length);
      return source(call);
    },
  });
  const request = { body: bodyOf(Buffer.alloc(mostBytes)) };
  const response = await peer.call('exchange', request, { deadlineMs: 60_000, lane: 'bulk' });
  for await (const chunk of response.body) sizes.push(chunk.length);
  expect(sizes).toEqual([mostBytes, mostBytes]);
});

it('stays within the credit of a peer that has not allowed an overdraft', async () => {
  const lane = await rawCall(source);
  expect((await lane.frame(frameType.data)).payload.length).toBe(initialWindowBytes);
});

it('closes the lane for a byte beyond the overdraft', async () => {
  const lane = await rawCall(
    ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve({}))),
  );
  lane.write(rawFrame(frameType.data, Buffer.alloc(mostBytes + 1), { id: 1, flags: flagEnd }));
  expect(decodeNamed((await lane.frame(frameType.fatal)).payload).rest.toString()).toContain('granted');
});
