import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { connect, type Channel, type GetMessage } from 'amqplib';
import { freePorts } from '../../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import { installConda } from '../../programs.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, recordOf, type ServerOptions } from './broker.ts';

/** Prepares RabbitMQ, with an exchange and a durable queue. */
export async function prepareRabbitmq(folder: BrokerFolder, { maxMessageBytes, reach }: ServerOptions) {
  const [port = 0, tlsPort, distPort, epmdPort] = await freePorts(4);
  const command = await installConda('rabbitmq-server', 'rabbitmq-server', { ignoresPath: true });
  await writeFile(folder.path('plugins'), '[rabbitmq_auth_mechanism_ssl].\n');
  const settings = `listeners.tcp.1 = 127.0.0.1:${port}
      listeners.ssl.1 = 127.0.0.1:${tlsPort}
      distribution.listener.interface = 127.0.0.1
      ssl_options.cacertfile = ${folder.path('ca.pem')}
      ssl_options.certfile = ${folder.path('server.pem')}
      ssl_options.keyfile = ${folder.path('server.key')}
      ssl_options.verify = verify_peer
      ssl_options.fail_if_no_peer_cert = true
      ssl_cert_login_from = common_name
      auth_mechanisms.1 = PLAIN
      auth_mechanisms.2 = EXTERNAL
      max_message_size = ${maxMessageBytes}
      default_vhost = a/b
      default_user = s3d
      default_pass = ${password}\n`;
  await writeFile(folder.path('rabbitmq.conf'), settings.replace(/^ +/gm, ''));
  const env = {
    PATH: `${dirname(command)}:${process.env['PATH']}`,
    HOME: folder.directory,
    ERL_EPMD_PORT: String(epmdPort),
    ERL_EPMD_ADDRESS: '127.0.0.1',
    RABBITMQ_NODENAME: 'rabbit@localhost',
    RABBITMQ_DIST_PORT: String(distPort),
    RABBITMQ_CONFIG_FILE: folder.path('rabbitmq.conf'),
    RABBITMQ_ENABLED_PLUGINS_FILE: folder.path('plugins'),
    RABBITMQ_MNESIA_BASE: folder.path('data'),
    RABBITMQ_LOG_BASE: folder.path('logs'),
    // With this, the script replaces itself by the server, which then gets the signal.
    RABBITMQ_ALLOW_INPUT: 'true',
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-noinput +S 1 +sbwt none +sbwtdcpu none +sbwtdio none',
  };
  const common = { args: [], env, logFile: folder.path('log') };
  // Otherwise Erlang starts one that outlives the test.
  const epmd = ServerProcess.spawn({ ...common, name: 'epmd', command: join(dirname(command), 'epmd') });

  const withChannel = async <Result>(use: (channel: Channel) => Promise<Result>): Promise<Result> => {
    const connection = await connect({
      hostname: '127.0.0.1',
      port,
      vhost: 'a%2Fb',
      username: 's3d',
      password,
    });
    return use(await connection.createChannel()).finally(() => connection.close());
  };
  // Messages without an acknowledgement return to their places in the queue.
  const read = (): Promise<GetMessage[]> =>
    withChannel(async (channel) => {
      const messages: GetMessage[] = [];
      for (let one = await channel.get('events'); one !== false; one = await channel.get('events'))
        messages.push(one);
      return messages;
    });
  let server: ServerProcess | undefined;
  return {
    secure: {
      type: 'amqp',
      url: `amqps://127.0.0.1:${tlsPort}`,
      vhost: 'a/b',
      exchange: 's3',
      routing_key: 'all',
    },
    plain: { url: `amqp://127.0.0.1:${await reach(port)}` },
    refusal: /ACCESS.REFUSED/,
    tooLarge: /larger than configured max size/,
    read,
    withChannel,
    async start() {
      const readyLine = /(completed) with \d+ plugins/;
      server = await ServerProcess.start({
        ...common,
        name: 'rabbitmq',
        command,
        readyLine,
        readyMs: 400_000,
      });
      await withChannel(async (channel) => {
        await channel.assertExchange('s3', 'direct');
        await channel.assertQueue('events');
        await channel.bindQueue('events', 's3', 'all');
      });
    },
    kill: async () => server?.kill('SIGKILL'),
    remove: async () => epmd.kill('SIGKILL'),
    received: async () => (await read()).map(({ content }) => recordOf(content.toString())),
  };
}
