import { Buffer } from 'node:buffer';
import { afterEach, expect, it, vi } from 'vitest';
import { RecordingTracer } from '../base/testing/recording_tracer.ts';
import { withSpans, type Spans } from '../base/tracing.ts';
import { PipeNetwork } from './testing/pipe.ts';
import { TransportError } from './errors.ts';
import { frameType } from './frame.ts';
import { LaneWriter } from './lane_writer.ts';
import { Rig } from './testing/rig.ts';
import { TraceContextReader } from './trace_context.ts';
import type { Handlers, Peer } from './transport.ts';

const rig = new Rig({ driver: () => new PipeNetwork().driver, secure: false });
afterEach(async () => {
  vi.restoreAllMocks();
  await rig.close();
});

const calls: Handlers['calls'] = {
  echo: ({ header }) => Promise.resolve({ header }),
  fail: () => Promise.reject(new TransportError('remote', 'no', { remoteCode: 'Full' })),
};

async function echo(peer: Peer, spans: Spans, method = 'echo'): Promise<string> {
  const answer = await withSpans(spans, () =>
    peer.call(method, { header: Buffer.from('hello') }, { deadlineMs: 60_000 }),
  );
  return Buffer.from(answer.header).toString();
}

it('continues each trace of a call in the handler, and none in the next call', async () => {
  const [client, server] = [new RecordingTracer(), new RecordingTracer()];
  const peer = rig.dial((await rig.serve(calls, { tracer: server })).port);
  const roots = [client.start('a', { kind: 'server' }), client.start('b', { kind: 'server' })];
  await expect(echo(peer, roots, 'fail')).rejects.toThrow('no');
  await echo(peer, undefined);
  const ofCall = client.spans.slice(2);
  expect(ofCall).toMatchObject(
    roots.map(({ ids }) => ({ parent: ids, kind: 'client', ended: { error: 'Full' } })),
  );
  expect(server.spans).toMatchObject(
    ofCall.map(({ ids }) => ({ parent: ids, name: 'fail', ended: { error: 'Full' } })),
  );
});

it('adds only PONGs of eight bytes to a traced call, and nothing to others', async () => {
  const peer = await rig.pair(calls);
  await echo(peer, undefined);
  const frame = vi.spyOn(LaneWriter.prototype, 'frame');
  const framesOf = async (spans: Spans): Promise<unknown[]> => {
    frame.mockClear();
    expect(await echo(peer, spans)).toBe('hello');
    // Heartbeats have no id.
    return frame.mock.calls
      .filter(([, { id }]) => id !== undefined)
      .map(([type, { flags }, ...parts]) => [type, flags, Buffer.concat(parts).length]);
  };
  const plain = [
    [frameType.request, 1, 14],
    [frameType.response, 1, 5],
  ];
  const span = new RecordingTracer().start('a', { kind: 'server' });
  expect(await framesOf(undefined)).toEqual(plain);
  expect(await framesOf([span])).toEqual([
    ...Array.from({ length: 3 }, () => [frameType.pong, 4, 8]),
    ...plain,
  ]);
  span.end();
  expect(await framesOf([span])).toEqual(plain);
});

it('ignores context that is incomplete, too long, or for another request', () => {
  const reader = new TraceContextReader();
  const add = (id: number, pieces: number): void => {
    for (let at = 0; at < pieces; at++) reader.add(id, Buffer.alloc(8, 1));
  };
  add(1, 2);
  expect(reader.take(1)).toBeUndefined();
  add(2, 3);
  expect(reader.take(3)).toBeUndefined();
  add(4, 3000);
  expect(reader.take(4)).toHaveLength(128);
});
