import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  type ReplicationConfiguration,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { ReplicationRoute } from '../../../admin/replication/api.ts';
import { awsSdk } from '../aws_sdk.ts';
import { askAdmin } from '../cluster_status.ts';
import type { Endpoint } from '../endpoint.ts';
import { remoteFlags } from '../remote_flags.ts';
import { s3dOutput } from '../run_s3d.ts';
import { binary, ServerProcess } from '../server_process.ts';
import { writeTestConfig, type testKeys, type TestConfig, type TestConfigOptions } from '../test_config.ts';

/** A whole store in one process, so that one signal takes the site down. */
export class Site implements AsyncDisposable {
  readonly config: TestConfig;
  readonly endpoint: Endpoint;
  /** Program for the next start, and for commands. */
  command = binary;
  #server: ServerProcess | undefined;
  #s3: S3Client | undefined;

  private constructor(config: TestConfig) {
    this.config = config;
    this.endpoint = {
      url: `https://127.0.0.1:${config.port}`,
      caFile: join(config.basePath, 'certs', 'ca.pem'),
    };
  }

  static async open(options: TestConfigOptions, command = binary): Promise<Site> {
    await using onFailure = new AsyncDisposableStack();
    const site = onFailure.use(new Site(await writeTestConfig(options)));
    site.command = command;
    await site.start();
    onFailure.move();
    return site;
  }

  get s3(): S3Client {
    return (this.#s3 ??= awsSdk(this.endpoint));
  }

  get pid(): number {
    return this.#server!.pid;
  }

  async start(): Promise<void> {
    const { file, directory } = this.config;
    this.#server = await ServerProcess.start({
      name: 'site',
      command: this.command,
      args: ['-config', file],
      logFile: join(directory, 'server.log'),
    });
  }

  async stop(): Promise<void> {
    await this.#server?.kill('SIGTERM');
  }

  async kill(): Promise<void> {
    await this.#server?.kill('SIGKILL');
  }

  /** Runs `s3d admin`, and returns its output. Throws if it fails. */
  admin(...args: string[]): Promise<string> {
    return s3dOutput(['admin', ...args, '-config', this.config.file], { command: this.command });
  }

  /** Adds the remote with this name, or changes it. */
  async remote(
    verb: 'add' | 'set',
    to: Partial<Endpoint> & { readonly name: string; readonly url: string },
  ): Promise<void> {
    await this.admin(
      'remote',
      verb,
      to.name,
      ...(await remoteFlags(this.config, { caFile: 'system', ...to })),
    );
  }

  /** Runs `s3d admin site pair` with two names. The addresses can be those of links. */
  async pair(
    names: string,
    to: { readonly there: Site; readonly url?: string; readonly ownUrl?: string; readonly flags?: string[] },
  ): Promise<string> {
    const { there, url = there.endpoint.url, ownUrl = this.endpoint.url, flags = [] } = to;
    const place = await remoteFlags(this.config, { ...there.endpoint, url });
    return this.admin('site', 'pair', ...names.split(' '), ...place, '-own-endpoint', ownUrl, ...flags);
  }

  /** Creates a user with the manual's policy for a destination, and returns its key. */
  async replicationKey(moreActions: readonly string[] = []): Promise<typeof testKeys> {
    const grants = JSON.parse(await fromManual('s3:ReplicateObject')) as { actions: string[] }[];
    grants[0]!.actions.push(...moreActions);
    const policy = JSON.stringify(grants);
    const output = await this.admin(
      'user',
      'add',
      'replication',
      '-account',
      '111111111111',
      '-policy',
      policy,
      '-json',
    );
    const key = JSON.parse(output) as { access_key_id: string; secret_access_key: string };
    return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  }

  /** Gives a bucket the manual's rule, towards the bucket of the same name at the remote. */
  async replicate(Bucket: string, remote: string): Promise<void> {
    const { Rules } = JSON.parse(
      (await fromManual('"Role"')).replace('photos', Bucket),
    ) as ReplicationConfiguration;
    await this.s3.send(
      new PutBucketReplicationCommand({
        Bucket,
        ReplicationConfiguration: { Role: `arn:s3d:remote:::${remote}`, Rules },
      }),
    );
  }

  async route(bucket: string): Promise<ReplicationRoute> {
    const { body } = await askAdmin(this.endpoint, { path: `/replication?bucket=${bucket}` });
    const route = (body as { routes?: ReplicationRoute[] }).routes?.[0];
    if (route === undefined) throw new Error(`${bucket} has no route: ${JSON.stringify(body)}`);
    return route;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#s3?.destroy();
    await this.kill();
    await this.config.remove();
  }
}

export async function createVersioned(s3: S3Client, Bucket: string): Promise<void> {
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
}

/** Returns the manual's JSON block that contains a word. */
async function fromManual(word: string): Promise<string> {
  const page = await readFile(join(import.meta.dirname, '../../../docs/use/replicate.md'), 'utf8');
  return [...page.matchAll(/```json\n([^`]*)```/g)].find(([block]) => block.includes(word))![1]!;
}
