import type { Disk } from '../disks.ts';
import type { PlainClient } from './plain_client.ts';
import type { ServerOnDisks } from './server_on_disks.ts';
import type { Served } from './workload.ts';

export type Fault = 'kill' | 'power cut';

/** A running `s3d server` that is killed and started again. Only the work that such a fault cuts off may fail. */
export class FaultyServer implements Served {
  readonly #s3d: ServerOnDisks;
  readonly #disks: readonly Disk[];
  /** Resolves when the server runs. Each fault replaces it. */
  #life: Promise<void> = Promise.resolve();

  constructor(s3d: ServerOnDisks, disks: readonly Disk[]) {
    this.#s3d = s3d;
    this.#disks = disks;
  }

  async attempt<T>(work: (client: PlainClient) => Promise<T>): Promise<T | undefined> {
    const life = this.#life;
    await life;
    try {
      return await work(this.#s3d.client);
    } catch (error) {
      if (life === this.#life) throw error;
      return undefined;
    }
  }

  async read<T extends object | string>(work: (client: PlainClient) => Promise<T>): Promise<T> {
    return (await this.attempt(work)) ?? this.read(work);
  }

  /** Resolves when the server runs again. `inspect` sees the disks as the fault has left them. */
  suffer(fault: Fault, inspect: () => Promise<void>): Promise<void> {
    const restart = async (): Promise<void> => {
      await this.#s3d.kill();
      if (fault === 'power cut') await Promise.all(this.#disks.map((disk) => disk.cutPower()));
      await inspect();
      await this.#s3d.start();
    };
    return (this.#life = restart());
  }
}
