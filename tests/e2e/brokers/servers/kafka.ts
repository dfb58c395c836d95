import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Admin, Consumer, type KafkaRecord } from '@platformatic/kafka';
import { freePorts } from '../../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import { install } from '../../programs.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, recordOf, type ServerOptions } from './broker.ts';

/** Returns the class path of Kafka, which comes from Maven Central. */
async function installKafka(): Promise<string> {
  const folder = resolve('artifacts/clients/kafka');
  const [pom, lib] = [join(folder, 'pom.xml'), join(folder, 'lib')];
  if (!existsSync(lib)) {
    await mkdir(folder, { recursive: true });
    await writeFile(
      pom,
      `<project><modelVersion>4.0.0</modelVersion><groupId>s3d</groupId><artifactId>kafka</artifactId><version>1</version>
      <dependencies><dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId>
      <version>4.4.0</version></dependency></dependencies></project>`,
    );
    await install(
      'mvn',
      '-q',
      '-B',
      '-f',
      pom,
      'dependency:copy-dependencies',
      `-DoutputDirectory=${lib}.part`,
    );
    await rename(`${lib}.part`, lib);
  }
  return join(lib, '*');
}

const partitions = [0, 1, 2];

/** Prepares one Kafka broker, with a topic of three partitions. */
export async function prepareKafka(folder: BrokerFolder, { maxMessageBytes, reach }: ServerOptions) {
  const [own, plain, secure, controller] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const reached = `127.0.0.1:${await reach(Number(plain?.split(':')[1]))}`;
  const java = ['-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', await installKafka()];
  const users = `org.apache.kafka.common.security.plain.PlainLoginModule required user_s3d="${password}";`;
  await writeFile(
    folder.path('keys.pem'),
    (await folder.read('server.key')) + (await folder.read('server.pem')),
  );
  await writeFile(
    folder.path('config'),
    `process.roles=broker,controller
      node.id=1
      log.dirs=data
      message.max.bytes=${maxMessageBytes}
      num.partitions=${partitions.length}
      controller.quorum.voters=1@${controller}
      controller.listener.names=CONTROLLER
      inter.broker.listener.name=OWN
      listeners=OWN://${own},OPEN://${plain},SECURE://${secure},CONTROLLER://${controller}
      advertised.listeners=OWN://${own},OPEN://${reached},SECURE://${secure}
      listener.security.protocol.map=OWN:PLAINTEXT,OPEN:SASL_PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:PLAINTEXT
      listener.name.open.sasl.enabled.mechanisms=PLAIN
      listener.name.open.plain.sasl.jaas.config=${users}
      listener.name.secure.sasl.enabled.mechanisms=SCRAM-SHA-512
      listener.name.secure.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
      listener.name.secure.ssl.client.auth=required
      ssl.keystore.type=PEM
      ssl.keystore.location=keys.pem
      ssl.truststore.type=PEM
      ssl.truststore.location=ca.pem\n`,
  );
  const cwd = folder.directory;
  const format = ['kafka.tools.StorageTool', 'format', '-t', 'AAAAAAAAAAAAAAAAAAAs3d', '-c', 'config'];
  const scram = ['--add-scram', `SCRAM-SHA-512=[name=s3d,password="${password}"]`];
  await promisify(execFile)('java', [...java, ...format, ...scram], { cwd });

  const client = { clientId: 'test', bootstrapBrokers: [own!], retries: 0, timeout: 60_000 };
  const read = async (): Promise<KafkaRecord[]> => {
    const consumer = new Consumer({ ...client, groupId: 'unused' });
    try {
      const { topics } = await consumer.metadata({ topics: ['events'] });
      const from = {
        fetchOffset: 0n,
        currentLeaderEpoch: -1,
        lastFetchedEpoch: -1,
        partitionMaxBytes: 1 << 26,
      };
      const { responses } = await consumer.fetch({
        node: 1,
        maxWaitTime: 0,
        maxBytes: 1 << 26,
        topics: [
          {
            topicId: topics.get('events')!.id,
            partitions: partitions.map((partition) => ({ partition, ...from })),
          },
        ],
      });
      const batches = responses.flatMap((topic) => topic.partitions).flatMap(({ records }) => records ?? []);
      return batches.flatMap(({ records }) => records);
    } finally {
      await consumer.close();
    }
  };
  const createTopic = async (): Promise<void> => {
    const admin = new Admin(client);
    try {
      if (!(await admin.listTopics()).includes('events'))
        await admin.createTopics({ topics: ['events'], partitions: partitions.length, replicas: 1 });
    } finally {
      await admin.close();
    }
  };
  let server: ServerProcess | undefined;
  return {
    secure: { type: 'kafka', servers: [`tls://${secure}`], topic: 'events', sasl: 'scram-sha-512' },
    plain: { servers: [`kafka://${reached}`], sasl: 'plain' },
    refusal: /authentication failed/i,
    tooLarge: /too large for the topic/,
    read,
    async start() {
      const args = [...java, 'kafka.Kafka', 'config'];
      server = ServerProcess.spawn({
        name: 'kafka',
        command: 'java',
        args,
        cwd,
        logFile: folder.path('log'),
      });
      const deadlineMs = performance.now() + 400_000;
      for (;;) {
        if (!server.running) assert.fail(await folder.read('log'));
        try {
          await createTopic().then(read);
          return;
        } catch (error) {
          if (performance.now() > deadlineMs) throw error;
          await sleep(1000);
        }
      }
    },
    kill: async () => server?.kill('SIGKILL'),
    received: async () => (await read()).map(({ value }) => recordOf(String(value))),
  };
}
