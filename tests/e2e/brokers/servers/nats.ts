import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { freePorts } from '../../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, recordOf, type Broker, type ServerOptions } from './broker.ts';

/** Prepares NATS with a stream of JetStream. It has no TLS, so it is only for the benchmark. */
export async function prepareNats(
  folder: BrokerFolder,
  { reach }: ServerOptions,
): Promise<Omit<Broker, 'refusal'>> {
  const [port = 0] = await freePorts(1);
  const ask = async <Result>(use: (connection: NatsConnection) => Promise<Result>): Promise<Result> => {
    const connection = await connect({ servers: `127.0.0.1:${port}`, user: 's3d', pass: password });
    return use(connection).finally(() => connection.close());
  };
  let server: ServerProcess | undefined;
  return {
    secure: { type: 'nats', subject: 'events' },
    plain: { servers: [`nats://127.0.0.1:${await reach(port)}`] },
    async start() {
      server = await ServerProcess.start({
        name: 'nats',
        command: 'nats-server',
        args: [...`-a 127.0.0.1 -p ${port} -js -sd data --user s3d --pass`.split(' '), password],
        cwd: folder.directory,
        readyLine: /(Server is ready)/,
        logFile: folder.path('log'),
      });
      await ask(async (one) =>
        (await jetstreamManager(one)).streams.add({ name: 'S3', subjects: ['events'] }),
      );
    },
    kill: async () => server?.kill('SIGKILL'),
    received: () =>
      ask(async (one) => {
        const { messages } = (await (await jetstreamManager(one)).streams.info('S3')).state;
        const consumer = await jetstream(one).consumers.get('S3');
        return Array.fromAsync(await consumer.fetch({ max_messages: messages }), (got) =>
          recordOf(got.string()),
        );
      }),
  };
}
