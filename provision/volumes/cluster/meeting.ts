import { UsageError } from '../../../server/errors.ts';
import type { NoStanding, Standing } from './exchange.ts';
import type { HostList } from './host_list.ts';
import { waitFor, type Patience } from './waiting.ts';

/** Result of the exchange for a host that isn't a member yet. */
export interface Outcome {
  /** The cluster's secrets; undefined if this host is to make them. */
  readonly secrets: string | undefined;
  /** Whether the store has never run. Only then may this host's empty replica help to found the database. */
  readonly isNew: boolean;
  /** The newest host list of the other hosts. Undefined if the line that is sealed with the secrets says all. */
  readonly hostList?: HostList | undefined;
  /** Only if this host is to make the secrets, and some hosts have MinIO's disks: their names. */
  readonly withMinio?: readonly string[];
}

export interface Meeting extends Patience {
  readonly own: Standing;
  readonly self: string;
  /** All hosts, in the order of the line. */
  readonly hosts: readonly string[];
  readonly ask: Ask;
  /** Returns whether the store has IDs for this host's disks. May throw, as `requireFit` does. */
  readonly isAdmitted: (outcome: Outcome) => boolean;
  /** Called before a cluster is made. Throws if these hosts must not make one. */
  readonly requireFit: () => void;
}

/** The first host has checked MinIO's disks, and makes no cluster. */
export class FoundingRefusedError extends UsageError {}

export type Ask = (host: string) => Promise<Standing | NoStanding>;

/** Name of the term that is the line. */
export const lineTerm = 'list of URLs';

/** Pause before a host that differs is asked again, so that its throttle doesn't also delay the corrected start. */
const refusedPauseMs = 10_000;

/** Returns a function that repeats a host's refusal for a while, without asking. */
export function sparing(ask: Ask): Ask {
  const refusals = new Map<string, { answer: NoStanding; untilMs: number }>();
  return async (host) => {
    const refusal = refusals.get(host);
    if (refusal !== undefined && performance.now() < refusal.untilMs) return refusal.answer;
    const answer = await ask(host);
    if ('differs' in answer) refusals.set(host, { answer, untilMs: performance.now() + refusedPauseMs });
    return answer;
  };
}

/**
 * Asks the other hosts until it is known whether there is a cluster, and until one that exists has admitted this host. One
 * answer shows that there is. That there is none takes the answers of all hosts in one round, and only the first host then
 * makes the secrets.
 * @throws UsageError if most hosts differ from this one, or if the wait ends
 */
export function meet(meeting: Meeting): Promise<Outcome> {
  const others = meeting.hosts.filter((host) => host !== meeting.self);
  let isChecking = false;
  const round = async (): Promise<Outcome | string> => {
    const answers = await Promise.all(others.map(async (host) => [host, await meeting.ask(host)] as const));
    isChecking = answers.some(([, answer]) => 'disks' in answer && answer.isChecking === true);
    return decide(new Map(answers), meeting);
  };
  // The check takes as long as MinIO has keys, and each of its reads has a limit.
  return waitFor(round, { ...meeting, isAdvancing: () => isChecking });
}

/**
 * Holds a machine with a store until all other hosts of its line say in one round that they are new. Without their answers,
 * the line may be mistyped, or the machine's disks may be a copy from before the store grew.
 * @throws UsageError if they are such a copy, or if the wait ends
 */
export async function awaitNewHosts(
  others: readonly string[],
  machine: Parameters<typeof whyNotNew>[1] & Patience & { readonly ask: Ask },
): Promise<void> {
  await waitFor(async () => {
    const answers = await Promise.all(others.map(async (host) => [host, await machine.ask(host)] as const));
    for (const [host, answer] of answers) refuseOldCopy(host, { ...machine, answer });
    const obstacles = answers.flatMap(([host, answer]) => {
      const reason = whyNotNew(answer, machine);
      return reason === undefined ? [] : `${host}: ${reason}`;
    });
    if (obstacles.length === 0) return {};
    return `the new hosts (${obstacles.join('; ')}); start the same line there, or correct it. Nothing was changed, so if no host has ever joined, the former line still serves the store`;
  }, machine);
}

/** Returns why the host that gave this answer must not be admitted to a store, if there is a reason. */
export function whyNotNew(
  answer: Standing | NoStanding,
  store: { readonly secrets: string; readonly hostList: Pick<HostList, 'hadMounts'> },
): string | undefined {
  if ('differs' in answer) return `it has another ${answer.differs} than this host`;
  if ('problem' in answer) return `it ${answer.problem}`;
  if (answer.isMounted === undefined) return 'it runs an older version of s3d';
  if ((answer.secrets ?? store.secrets) !== store.secrets) return 'its disks belong to another store';
  if (answer.disks !== 'unused' || answer.isEmpty !== true) return "its disks aren't empty";
  return answer.isMounted || !store.hostList.hadMounts ? undefined : "its disks aren't mounted";
}

export class OldCopyError extends UsageError {}

/**
 * For a host whose disks say that it is a machine by itself.
 * @throws OldCopyError if the answer shows that its store has become a cluster, so that those disks are an old copy
 */
export function refuseOldCopy(
  host: string,
  { answer, secrets }: { readonly answer: Standing | NoStanding; readonly secrets: string },
): void {
  if (!('disks' in answer) || answer.secrets !== secrets || (answer.hostList?.version ?? 0) === 0) return;
  throw new OldCopyError(
    `this host's disks are a copy from before the store grew to ${host}, so they are not served; mount the current ones, or mount empty ones and start again, which fills them from the other hosts`,
  );
}

/** Returns the outcome of one round, or what to wait for. */
function decide(answers: ReadonlyMap<string, Standing | NoStanding>, meeting: Meeting): Outcome | string {
  const { own, self, hosts } = meeting;
  const standings = [own, ...[...answers.values()].filter((answer) => 'disks' in answer)];
  const [secrets, other] = new Set(standings.flatMap((standing) => standing.secrets ?? []));
  if (other !== undefined) {
    throw new UsageError(
      "the hosts have the secrets of different clusters; check that each host has this cluster's disks",
    );
  }
  const isUsed = standings.some(({ disks }) => disks === 'used');
  if (secrets !== undefined && isUsed) {
    const [hostList] = standings.flatMap((one) => one.hostList ?? []).sort((a, b) => b.version - a.version);
    const outcome = { secrets, isNew: false, hostList };
    if (meeting.isAdmitted(outcome)) return outcome;
    const reason = standings.find(({ obstacle }) => obstacle !== undefined)?.obstacle;
    return `the store to admit this host${reason === undefined ? '' : `; a member says of it: ${reason}`}`;
  }

  const refusal = standings.find((standing) => standing.refusal !== undefined)?.refusal;
  if (refusal !== undefined) {
    throw new FoundingRefusedError(
      `${hosts[0]} has checked MinIO's disks, and makes no cluster; its variables decide:\n${refusal}`,
    );
  }
  const obstacles = [[self, own] as const, ...answers].flatMap(([host, answer]) => {
    if (mayGrow(answer))
      return [`${host} has a store and another ${lineTerm}; restart it with this one to let the store grow`];
    if ('differs' in answer) return [`${host} has another ${answer.differs} than this host`];
    if ('problem' in answer) return [`${host} ${answer.problem}`];
    if (answer.disks === 'storing') return [`${host} is storing the secrets`];
    return answer.disks === 'unknown' ? [`${host} can't read all its disks`] : [];
  });
  if (
    [...answers.values()].filter((answer) => 'differs' in answer && !mayGrow(answer)).length >
    answers.size / 2
  )
    throw new UsageError(
      `${obstacles.join('; ')}; start all hosts with the same, and upgrade them before a store grows`,
    );
  if (obstacles.length > 0) return `the other hosts: ${obstacles.join('; ')}`;
  if (isUsed) {
    throw new UsageError(
      "the disks have been in use, but no host has the cluster's sealed secrets; mount the disks that have them",
    );
  }
  if (secrets === undefined) {
    meeting.requireFit();
    requireAlike(new Map([[self, own], ...answers]));
  }
  if (secrets !== undefined) return { secrets, isNew: true };
  if (self !== hosts[0])
    return `${hosts[0]} to ${standings.some(({ isChecking }) => isChecking) ? "check MinIO's disks on all hosts" : 'found the cluster'}`;
  const withMinio = [[self, own] as const, ...answers].flatMap(([host, answer]) =>
    'disks' in answer && answer.hasMinio === true ? host : [],
  );
  return { secrets, isNew: true, ...(withMinio.length > 0 && { withMinio }) };
}

/** The hosts of a store get a longer line one after another, and maybe after the new hosts. */
function mayGrow(answer: Standing | NoStanding): boolean {
  return 'differs' in answer && answer.differs === lineTerm && answer.hasStore === true;
}

/** A machine whose disks aren't mounted, or are mistyped, looks empty. The new hosts must not begin a second store with it. */
function requireAlike(answers: ReadonlyMap<string, Standing | NoStanding>): void {
  const [mounted, unmounted] = [true, false].map(
    (wanted) => [...answers].find(([, answer]) => 'disks' in answer && answer.isMounted === wanted)?.[0],
  );
  if (mounted === undefined || unmounted === undefined) return;
  throw new UsageError(
    `${unmounted} has an empty folder on its system disk, unlike ${mounted}, so no cluster is made; check its folders in the line, and mount its disks, or set S3D_ALLOW_SYSTEM_DISK=on there`,
    { kind: 'unavailable' },
  );
}
