import { afterEach, describe, expect, it } from 'vitest';
import type { ByteStream } from './driver.ts';
import { http2Driver, tlsDriver } from './drivers/http2.ts';
import { http3Driver } from './drivers/http3.ts';
import { certificateName } from './peer_name.ts';
import { authority, certificate, clusterId, echo, Rig } from './testing/rig.ts';

const host = '127.0.0.1';

function forward(from: ByteStream, to: ByteStream): void {
  from.start({ onData: (chunk) => to.write(chunk), onDrain: () => undefined, onClose: () => to.end() });
}

describe.each([
  { listener: http2Driver, onward: http2Driver },
  { listener: http3Driver, onward: http2Driver },
  { listener: http3Driver, onward: http3Driver },
  { listener: tlsDriver, onward: tlsDriver },
  { listener: http3Driver, onward: tlsDriver },
])('a listener of $listener.name', ({ listener, onward }) => {
  const rig = new Rig({ driver: () => listener, secure: true });
  afterEach(() => rig.close());

  it(`refuses a handshake that somebody with the key of its certificate relays over ${onward.name}`, async () => {
    const { port } = await rig.serve({ echo });
    const servername = certificateName('node-1', clusterId);
    const toServer = await onward.connect({
      host,
      port,
      servername,
      tls: { ca: authority.ca },
      timeoutMs: 60_000,
    });
    const relay = await http2Driver.listen({ host, port: 0, tls: certificate }, (stream) => {
      toServer.openStream().then(
        (other) => {
          forward(stream, other);
          forward(other, stream);
        },
        () => stream.destroy(),
      );
    });
    rig.onClose(() => toServer.close());
    rig.onClose(() => relay.close());
    const call = (to: number) =>
      rig
        .dial(to, { driver: onward === tlsDriver ? onward : http2Driver })
        .call('echo', {}, { deadlineMs: 60_000 });

    await expect(call(relay.port)).rejects.toThrow('another TLS session');
    await expect(call(port)).resolves.toBeDefined();
  });
});
