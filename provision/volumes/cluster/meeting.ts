import { UsageError } from '../../../server/errors.ts';
import type { NoStanding, Standing } from './exchange.ts';
import { waitFor, type Patience } from './waiting.ts';

/** Result of the exchange for a host that isn't a member yet. */
export interface Outcome {
  /** The cluster's secrets; undefined if this host is to make them. */
  readonly secrets: string | undefined;
  /** Whether the store has never run. Only then may this host's empty replica help to found the database. */
  readonly isNew: boolean;
}

interface Meeting extends Patience {
  readonly own: Standing;
  readonly self: string;
  /** All hosts, in the order of the line. */
  readonly hosts: readonly string[];
  readonly ask: (host: string) => Promise<Standing | NoStanding>;
}

/** Pause before a host that differs is asked again, so that its throttle doesn't also delay the corrected start. */
const refusedPauseMs = 10_000;

/**
 * Asks the other hosts until it is known whether there is a cluster. One answer shows that there is. That there is none
 * takes the answers of all hosts in one round, and only the first host then makes the secrets.
 * @throws UsageError if most hosts differ from this one, or if the wait ends
 */
export function meet(meeting: Meeting): Promise<Outcome> {
  const others = meeting.hosts.filter((host) => host !== meeting.self);
  const refusals = new Map<string, { answer: NoStanding; untilMs: number }>();
  const ask = async (host: string): Promise<Standing | NoStanding> => {
    const refusal = refusals.get(host);
    if (refusal !== undefined && performance.now() < refusal.untilMs) return refusal.answer;
    const answer = await meeting.ask(host);
    if ('differs' in answer) refusals.set(host, { answer, untilMs: performance.now() + refusedPauseMs });
    return answer;
  };
  return waitFor(async () => {
    const answers = await Promise.all(others.map(async (host) => [host, await ask(host)] as const));
    return decide(new Map(answers), meeting);
  }, meeting);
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
  if (secrets !== undefined && isUsed) return { secrets, isNew: false };

  const obstacles = [[self, own] as const, ...answers].flatMap(([host, answer]) => {
    if ('differs' in answer) return [`${host} has another ${answer.differs} than this host`];
    if ('problem' in answer) return [`${host} ${answer.problem}`];
    if (answer.disks === 'storing') return [`${host} is storing the secrets`];
    return answer.disks === 'unknown' ? [`${host} can't read all its disks`] : [];
  });
  if ([...answers.values()].filter((answer) => 'differs' in answer).length > answers.size / 2)
    throw new UsageError(`${obstacles.join('; ')}; start all hosts with the same`);
  if (obstacles.length > 0) return `the other hosts: ${obstacles.join('; ')}`;
  if (isUsed) {
    throw new UsageError(
      "the disks have been in use, but no host has the cluster's sealed secrets; mount the disks that have them",
    );
  }
  return secrets !== undefined || self === hosts[0]
    ? { secrets, isNew: true }
    : `${hosts[0]} to found the cluster`;
}
