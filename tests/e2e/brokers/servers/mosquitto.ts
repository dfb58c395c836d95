import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connectAsync, type IPublishPacket } from 'mqtt';
import { freePorts } from '../../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import { installMosquitto } from '../../install_clients.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, recordOf, type ServerOptions } from './broker.ts';

/** Prepares Mosquitto, and a subscriber. */
export async function prepareMosquitto(folder: BrokerFolder, { maxMessageBytes, reach }: ServerOptions) {
  const [port = 0, tlsPort] = await freePorts(2);
  const passwd = await installMosquitto();
  await promisify(execFile)(passwd, ['-c', '-b', folder.path('users'), 's3d', password]);
  await writeFile(folder.path('acl'), 'user s3d\ntopic s3/#\n', { mode: 0o600 });
  const lines = [
    ...['user root', 'password_file users', 'acl_file acl', 'set_tcp_nodelay true'],
    ...[`message_size_limit ${maxMessageBytes}`, `max_packet_size ${2 * maxMessageBytes}`],
    ...[`listener ${port} 127.0.0.1`, `listener ${tlsPort} 127.0.0.1`],
    ...['cafile ca.pem', 'certfile server.pem', 'keyfile server.key', 'require_certificate true'],
  ];
  await writeFile(folder.path('config'), `${lines.join('\n')}\n`);
  const packets: IPublishPacket[] = [];
  let server: ServerProcess | undefined;
  return {
    secure: { type: 'mqtt', url: `mqtts://127.0.0.1:${tlsPort}`, topic: 's3/events' },
    plain: { url: `mqtt://127.0.0.1:${await reach(port)}` },
    refusal: /Not authorized/,
    tooLarge: /too large for the broker/,
    packets,
    async start() {
      server = await ServerProcess.start({
        name: 'mosquitto',
        command: join(passwd, '../../sbin/mosquitto'),
        args: ['-c', 'config'],
        cwd: folder.directory,
        readyLine: /version \S+ (running)/,
        logFile: folder.path('log'),
      });
      // Mosquitto keeps messages only in memory. To a subscriber with QoS 0, it writes them before it acknowledges.
      const options = {
        username: 's3d',
        password,
        protocolVersion: 5,
        reconnectPeriod: 0,
        keepalive: 0,
      } as const;
      const subscriber = await connectAsync(`mqtt://127.0.0.1:${port}`, options);
      subscriber.on('message', (_topic, _payload, packet) => packets.push(packet));
      await subscriber.subscribeAsync('s3/events', { qos: 0 });
    },
    kill: async () => server?.kill('SIGKILL'),
    received: async () => packets.map(({ payload }) => recordOf(payload.toString())),
  };
}
