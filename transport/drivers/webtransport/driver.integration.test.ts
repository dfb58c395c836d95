import { X509Certificate, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import type { ServerHttp2Stream } from 'node:http2';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import type { Clock } from '../../../base/time/clock.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import type { ByteStream, Driver } from '../../driver.ts';
import { kib, mib } from '../../limits.ts';
import type { DialedPeer } from '../../peer.ts';
import { capsule, capsuleType, rawConnection, rawSession } from '../../testing/capsules.ts';
import { RecordingLogger, Rig, authority, certificate, echo, host } from '../../testing/rig.ts';
import { listenHttp2 } from '../http2.ts';
import { loadWebTransportDriver } from './driver.ts';
import { loadLibrary } from './library.ts';
import type { Library } from './library_types.ts';
import { fetchOffer, sendOffer } from './offer.ts';
import { PinnedCertificate } from './pinned_certificate.ts';
import { maxStreamsPerSession } from './session.ts';

const dayMs = 86_400_000;
const library: Library = { ...(await loadLibrary()), http3Problem: 'turned off' };
const driver = await loadWebTransportDriver({ library });
const rig = new Rig({ driver: () => driver, secure: true });
const servername = 'node-1.c-1.s3d';
afterEach(() => rig.close());

function target(port: number) {
  return { host, port, servername, tls: { ca: authority.ca }, timeoutMs: 60_000 };
}

/** Makes a call, and returns the protocol that carried it. */
async function callVia(peer: DialedPeer): Promise<string | undefined> {
  await peer.connected(60_000);
  await peer.call('echo', {}, { deadlineMs: 60_000 });
  return peer.via;
}

function forward(from: ByteStream, to: ByteStream): void {
  from.start({ onData: (chunk) => to.write(chunk), onDrain: () => undefined, onClose: () => to.end() });
}

/** Returns a clock that is five days behind until `catchUp`, which makes a renewal due. */
function laggingClock(): Clock & { catchUp(): Promise<void> } {
  const timers = new ManualClock();
  let lagMs = 5 * dayMs;
  return {
    nowMs: () => Date.now() - lagMs,
    monotonicMs: () => timers.monotonicMs(),
    after: (ms, callback) => timers.after(ms, callback),
    catchUp: () => {
      lagMs = 0;
      return timers.advance(60_000);
    },
  };
}

describe('authentication', () => {
  /** Starts a server with the node's certificate that answers every request with `answer`. */
  async function offering(answer: (stream: ServerHttp2Stream) => void): Promise<number> {
    const onRequest = (stream: ServerHttp2Stream): boolean => {
      answer(stream);
      return true;
    };
    const serverOptions = { ...certificate, settings: { enableConnectProtocol: true } };
    const server = await listenHttp2({ host, port: 0, serverOptions, onRequest }, (lane) => lane.destroy());
    rig.onClose(() => server.close());
    return server.port;
  }

  it('works with a host certificate that could not be pinned: RSA, for two years', async () => {
    const keys = generateKeyPairSync('rsa', { modulusLength: 2048 });
    const { port } = await rig.serve({ echo }, { tls: authority.issue(servername, { keys, days: 730 }) });
    expect(await callVia(rig.dial(port))).toBe('webtransport/http2');
  });

  it('refuses a handshake that somebody with the key of the host certificate relays', async () => {
    const { port } = await rig.serve({ echo });
    const onward = await driver.connect(target(port));
    rig.onClose(() => onward.close());
    const relay = await driver.listen({ host, port: 0, tls: certificate }, (stream) => {
      onward.openStream().then(
        (other) => {
          forward(stream, other);
          forward(other, stream);
        },
        () => stream.destroy(),
      );
    });
    rig.onClose(() => relay.close());
    await expect(rig.dial(relay.port).call('echo', {}, { deadlineMs: 60_000 })).rejects.toThrow(
      'something relays it',
    );
  });

  it('refuses a certificate without the pinned hash, even if the system trusts its issuer', async () => {
    const port = await offering((stream) => sendOffer(stream, { hash: Buffer.alloc(32), http3: false }));
    await expect(driver.connect(target(port))).rejects.toThrow('handshake failed');
    const trusted = getCACertificates();
    rig.onClose(async () => setDefaultCACertificates(trusted));
    setDefaultCACertificates([authority.ca]);
    await expect(driver.connect(target(port))).rejects.toThrow('does not have the pinned hash');
  });

  it('refuses an offer without a valid hash', async () => {
    const port = await offering((stream) => sendOffer(stream, { hash: Buffer.alloc(3), http3: false }));
    await expect(driver.connect(target(port))).rejects.toThrow('no valid certificate hash');
  });

  it('gives up on a server that sends no offer', async () => {
    const port = await offering(() => undefined);
    await expect(driver.connect({ ...target(port), timeoutMs: 200 })).rejects.toThrow('no connection in');
  });
});

describe('the pinned certificate', () => {
  it('is renewed while sessions stay open', async () => {
    const clock = laggingClock();
    const { port } = await rig.serve({ echo }, { driver: await loadWebTransportDriver({ library, clock }) });
    const states: string[] = [];
    const peer = rig.dial(port, { onState: (state) => states.push(state) });
    await callVia(peer);
    states.length = 0;
    const before = await fetchOffer(target(port));
    await clock.catchUp();
    expect(await fetchOffer(target(port))).not.toEqual(before);
    expect(await callVia(rig.dial(port))).toBe('webtransport/http2');
    await callVia(peer);
    expect(states).not.toContain('down');
  });

  it('is due after four to five days, or when the clock is set back', () => {
    const nowMs = Date.UTC(2049, 11, 31);
    const pinned = new PinnedCertificate(nowMs);
    const { validFromDate, validToDate } = new X509Certificate(pinned.cert);
    expect([validFromDate, validToDate].map((date) => (date.getTime() - nowMs) / dayMs)).toEqual([-4, 9]);
    expect([-2, 0, 4, 5].filter((days) => pinned.needsRenewal(nowMs + days * dayMs))).toEqual([-2, 5]);
  });
});

it('opens more streams than the library allows in a session, and keeps the first one open', async () => {
  const listener = await driver.listen({ host, port: 0, tls: certificate }, (stream) =>
    forward(stream, stream),
  );
  rig.onClose(() => listener.close());
  const connection = await driver.connect(target(listener.port));
  rig.onClose(() => connection.close());
  const echoed = (stream: ByteStream, text: string) =>
    new Promise((resolve, reject) => {
      stream.start({
        onData: (chunk) => resolve(chunk.toString()),
        onDrain: () => undefined,
        onClose: reject,
      });
      stream.write(Buffer.from(text));
    }).finally(() => stream.end());
  const first = await connection.openStream();
  const texts = Array.from({ length: 120 }, (_, i) => String(i));
  expect(await Promise.all(texts.map(async (text) => echoed(await connection.openStream(), text)))).toEqual(
    texts,
  );
  expect(await echoed(first, 'first')).toBe('first');
});

it('survives an abort at any moment of connecting', async () => {
  const { port } = await rig.serve({ echo });
  for (let turns = 0; turns < 30; turns++) {
    const stop = new AbortController();
    const attempt = driver.connect({ ...target(port), signal: stop.signal }).then(
      (connection) => connection.close(),
      (error: unknown) => expect(error).toMatchObject({ code: 'unreachable' }),
    );
    for (let i = 0; i < turns; i++) await new Promise(setImmediate);
    stop.abort();
    await attempt;
  }
  expect(await callVia(rig.dial(port))).toBe('webtransport/http2');
});

it.each(['auto', 'http2'] as const)(
  'talks to processes with the driver %s, in both directions',
  async (other) => {
    const logger = new RecordingLogger();
    const theirs = await rig.serve({ echo }, { driver: other });
    expect(await callVia(rig.dial(theirs.port, { logger }))).toBe('http2');
    expect(logger.warnings.join()).toContain('does not offer WebTransport');
    const ours = await rig.serve({ echo });
    expect(await callVia(rig.dial(ours.port, { driver: other }))).toBe('http2');
  },
);

describe('invalid input', () => {
  const tooManyStreams = Array.from({ length: maxStreamsPerSession + 1 }, (_, i) =>
    capsule(capsuleType.stream, [0x40, 4 * i + 1]),
  );

  it.each([
    ['unexpected datagram', capsule(capsuleType.datagram, [1])],
    ['unexpected unidirectional stream', capsule(capsuleType.stream, [3])],
    ['invalid WebTransport capsule', capsule(capsuleType.stream, [0])],
    ['it is too large', capsule(capsuleType.close, Buffer.alloc(8 * kib), mib)],
    ['streams in one session', Buffer.concat(tooManyStreams)],
    ['has no streams', capsule(capsuleType.padding, [0])],
  ])('closes the connection: %s', async (reason, bytes) => {
    const logged: object[] = [];
    const log = (fields: object): void => void logged.push(fields);
    const { port } = await rig.serve({ echo }, { logger: { info: log, warn: log } });
    const connection = await rawConnection(rig, port);
    rawSession(connection).write(bytes);
    await expect.poll(() => connection.destroyed).toBe(true);
    expect(JSON.stringify(logged)).toContain(reason);
  });

  it('gets no second session on a connection', async () => {
    const connection = await rawConnection(rig, (await rig.serve({ echo })).port);
    expect(await once(rawSession(connection), 'response')).toHaveProperty([0, ':status'], 200);
    expect(await once(rawSession(connection), 'response')).toHaveProperty([0, ':status'], 404);
  });

  it('leaves the server running, whatever capsules arrive', async () => {
    const { port } = await rig.serve({ echo });
    const type = fc.oneof(
      fc.constantFrom(capsuleType.stream, capsuleType.stream + 1, capsuleType.drain),
      fc.integer({ min: capsuleType.padding, max: capsuleType.padding + 12 }),
      fc.constantFrom(...Object.values(capsuleType)),
    );
    const payload = fc.tuple(
      fc.constantFrom(1, 1, 1, 5, 0xff),
      fc.uint8Array({ maxLength: 30, size: 'max' }),
    );
    const steps = fc.array(fc.tuple(type, payload, fc.boolean()), { minLength: 3 });
    for (const sample of await fc.sample(steps, { seed: 1, numRuns: 100 })) {
      const connection = await rawConnection(rig, port);
      const session = rawSession(connection);
      for (const [kind, [id, rest], pauses] of sample) {
        session.write(capsule(kind, [id, ...rest]));
        if (pauses) await new Promise(setImmediate);
      }
      await new Promise(setImmediate);
      connection.destroy();
    }
    expect(await callVia(rig.dial(port))).toBe('webtransport/http2');
  });
});

/** These tests check the driver's choices, not QUIC: the library's HTTP/2 classes play the part of the native package. */
describe('with a substitute for HTTP/3', () => {
  function substitute({ failing = '', clock = laggingClock() } = {}): Promise<Driver> {
    let http3Port: () => number;
    class Http3Server extends library.Http2Server {
      constructor(options: object) {
        // The requested port is in use by the driver's TCP listener.
        super(failing === 'listener' ? options : { ...options, port: 0 });
        http3Port = () => this.address().port;
      }
    }
    class WebTransport extends library.WebTransport {
      constructor(url: string, options: object) {
        const isHttp3 = 'requireUnreliable' in options;
        super(
          isHttp3 && failing === 'session' ? `${url}/missing` : url,
          isHttp3 ? { ...options, port: http3Port(), forceReliable: true } : options,
        );
      }
    }
    return loadWebTransportDriver({
      clock,
      library: { ...library, Http3Server, Http3Client: WebTransport, http3Problem: undefined },
    });
  }

  /** Dials with so much time that a busy machine causes no fallback. */
  function dial(port: number, using: Driver): DialedPeer {
    return rig.dial(port, {
      driver: { ...using, connect: (options) => using.connect({ ...options, timeoutMs: 60_000 }) },
    });
  }

  it('uses it only if both sides have it', async () => {
    const native = await substitute();
    const { port } = await rig.serve({ echo }, { driver: native });
    expect(await callVia(dial(port, native))).toBe('webtransport/http3');
    expect(await callVia(dial(port, driver))).toBe('webtransport/http2');
    expect(await callVia(dial((await rig.serve({ echo })).port, native))).toBe('webtransport/http2');
  });

  it.each(['listener', 'session'])('uses HTTP/2 if the %s fails', async (failing) => {
    const native = await substitute({ failing });
    const { port } = await rig.serve({ echo }, { driver: native });
    expect(await callVia(dial(port, native))).toBe('webtransport/http2');
  });

  it('reopens the listener with a renewed certificate', async () => {
    const clock = laggingClock();
    const native = await substitute({ clock });
    const { port } = await rig.serve({ echo }, { driver: native });
    await callVia(dial(port, native));
    await clock.catchUp();
    await expect.poll(() => fetchOffer(target(port))).toMatchObject({ http3: true });
    expect(await callVia(dial(port, native))).toBe('webtransport/http3');
  });
});
