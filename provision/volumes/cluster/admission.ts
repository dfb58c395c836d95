import type { Suggestion } from '../../../admin/cluster/api.ts';
import { MemberChangeError } from '../../../backend/distributed/members/members.ts';
import { BackendError } from '../../../backend/errors.ts';
import { diskStore } from '../../../backend/migration/disks/rows.ts';
import { entryOf, hasJoined, isAdmitted } from './host_list.ts';
import { admit } from './host_list_changes.ts';
import type { Host } from './line.ts';
import { refuseOldCopy, whyNotNew, type Ask } from './meeting.ts';
import type { ListAtStart, Running, Seen, StoredHostList } from './stored_host_list.ts';

export interface AdmissionOptions extends Pick<ListAtStart, 'own' | 'line'> {
  readonly secrets: string;
  readonly ask: Ask;
}

/** Admits the new hosts of this host's line to the store. */
export class Admission {
  readonly #list: StoredHostList;
  readonly #options: AdmissionOptions;
  /** The reasons why hosts of the line are no members yet, by their names. */
  #obstacles = new Map<string, string>();

  constructor(list: StoredHostList, options: AdmissionOptions) {
    this.#list = list;
    this.#options = options;
  }

  get obstacles(): ReadonlyMap<string, string> {
    return this.#obstacles;
  }

  get suggestions(): Suggestion[] {
    return Array.from(this.#obstacles, ([host, obstacle]) => ({
      problem: `${host} is in the line, but has not joined the store: ${obstacle}`,
      remedy: `start the same line on ${host}, and see what it prints; if the name is wrong, correct the line`,
    }));
  }

  async admitHosts(running: Running, { hostList }: Seen): Promise<void> {
    const { line, own, ask } = this.#options;
    const absent = line.filter(({ host }) => host !== own.host && !hasJoined(entryOf(hostList, host)));
    const answers = await Promise.all(absent.map(async (host) => [host, await ask(host.host)] as const));
    const obstacles = new Map<string, string>();
    const isAlone = !this.#list.isOnDisks && hostList.hosts.length === 1;
    for (const [host, answer] of answers) {
      if (isAlone) refuseOldCopy(host.host, { ...this.#options, answer });
      const obstacle = isAdmitted(hostList, host)
        ? 'it was admitted, and has not started yet'
        : (whyNotNew(answer, { ...this.#options, hostList }) ?? (await this.#admit(running, host)));
      if (obstacle === undefined) continue;
      obstacles.set(host.host, obstacle);
      if (this.#obstacles.get(host.host) !== obstacle)
        running.context.logger.info({ host: host.host }, `${host.host} has not joined yet: ${obstacle}`);
    }
    this.#obstacles = obstacles;
  }

  /** Returns why the store takes no host now, if there is a reason. */
  async #admit(running: Running, host: Host): Promise<string | undefined> {
    // A new host learns of MinIO's disks only by the host list.
    if (
      this.#list.current.minioDisks === undefined &&
      (await diskStore.read(running.state))?.isFreed === false
    )
      return "objects may still be read from MinIO's files, which only one host has; finish the move with 's3d admin migrate free -all'";
    const seen = await this.#list.read(running);
    if (seen === undefined || isAdmitted(seen.hostList, host)) return undefined;
    try {
      await this.#list.write(running, { seen, ...admit(host, seen) });
      return undefined;
    } catch (error) {
      if (error instanceof BackendError || error instanceof MemberChangeError) return error.message;
      throw error;
    }
  }
}
