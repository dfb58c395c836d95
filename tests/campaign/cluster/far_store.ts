import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { BaseCluster } from '../../harness/base_cluster.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { testGateways } from '../../harness/test_config.ts';
import type { Random } from '../../sim/random.ts';
import { region, type CampaignOptions } from '../campaign_cluster.ts';
import type { Address } from './fleet.ts';

const name = 'far';
const keys = { accessKeyId: 'AKIACAMPAIGNFAR00001', secretAccessKey: 'campaign-secret-key-of-the-far-store' };

/** A second s3d with the filesystem backend. It runs beside the clients, so a gateway that is cut off still reaches it. */
export class FarStore extends BaseCluster {
  outages = 0;
  readonly #file: string;
  readonly #address: Address;
  #caller: S3Caller | undefined;

  private constructor({ directory, logDirectory, network }: CampaignOptions, port: number) {
    super({ basePath: join(directory, name), logDirectory });
    this.#file = join(directory, `${name}.toml`);
    this.#address = { host: network.address(0), port };
  }

  static async start(options: CampaignOptions): Promise<FarStore> {
    const store = new FarStore(options, await freePortBlock());
    await writeFile(store.#file, store.#config());
    await store.prepare(store.#file);
    await store.#start();
    return store;
  }

  get caller(): S3Caller {
    return (this.#caller ??= new S3Caller({ ...this.#address, ca: this.ca, region, ...keys }));
  }

  /** The body of the request that makes this store a remote. */
  get asRemote(): { readonly name: string } & Record<string, string> {
    return {
      name,
      endpoint: `https://${this.#address.host}:${this.#address.port}`,
      access_key_id: keys.accessKeyId,
      secret_access_key: keys.secretAccessKey,
      region,
      ca: this.ca,
    };
  }

  /** Kills and pauses the store, whatever happens to the cluster, until the signal aborts. It runs afterwards. */
  async disturb(random: Random, log: (line: string) => void, signal: AbortSignal): Promise<void> {
    // The only error is that the signal has aborted.
    const wait = (leastMs: number, mostMs: number): Promise<void> =>
      sleep(random.between(leastMs, mostMs), undefined, { signal }).catch(() => undefined);
    await wait(5000, 15_000);
    while (!signal.aborted) {
      // A start takes CPU time from the cluster, so most outages are pauses.
      const isCrash = this.outages++ % 4 === 0;
      log(`${isCrash ? 'kill -9' : 'SIGSTOP'} of the far store`);
      if (isCrash) await this.kill(name);
      else this.process(name)?.signal('SIGSTOP');
      await wait(2000, 12_000);
      if (isCrash) await this.#start();
      else this.process(name)?.signal('SIGCONT');
      log('the far store is back');
      await wait(15_000, 35_000);
    }
  }

  async close(): Promise<void> {
    this.#caller?.close();
    await this.killAll();
  }

  async #start(): Promise<void> {
    await this.startProcess(name, { args: ['-config', this.#file], readyMs: 180_000 });
  }

  #config(): string {
    return `version = "1.0"
${testGateways}
region = "${region}"
host = "${this.#address.host}"
port = ${this.#address.port}
base_path = "${this.basePath}"
[[auth]]
access_key_id = "${keys.accessKeyId}"
secret_access_key = "${keys.secretAccessKey}"
account_id = "222222222222"
name = "${name}"
`;
  }
}
