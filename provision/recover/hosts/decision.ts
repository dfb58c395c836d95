import { randomBytes } from 'node:crypto';
import type { SurvivingNode } from '../host.ts';
import type { RecoverOptions } from '../options.ts';
import { findSource, isRestore, type Choice } from '../source.ts';
import type { ReplicaSurvey } from '../survey_replicas.ts';
import type { ClusterHost } from './host_network.ts';
import type { HostSurvey } from './host_survey.ts';

/** The hosts that take part in a recovery, as one of them sees them. */
export interface Company {
  readonly host: ClusterHost;
  readonly surveys: readonly HostSurvey[];
  /** The shard nodes of all of them. */
  readonly nodes: readonly SurvivingNode[];
  readonly without: readonly string[];
}

/** The choice that one host has made for all. It is plain JSON. */
export interface Decision extends Omit<Choice, 'source'> {
  /** The host that checks the state, and founds the database if a new one is needed. */
  readonly builder: string;
  readonly database: string;
  readonly kind: Choice['source']['kind'];
  /** The source, if it is a replica. Any other source is built by the host that chose it. */
  readonly replica: ReplicaSurvey | undefined;
}

export async function decide(
  options: RecoverOptions,
  company: Company,
): Promise<{ choice: Choice; decision: Decision }> {
  const { host, surveys, nodes } = company;
  const replicas = surveys.filter(({ canFound }) => canFound).flatMap((survey) => survey.replicas);
  const replaced = surveys.flatMap((survey) => survey.replaced);
  const unused = surveys
    .filter(({ canFound }) => !canFound)
    .flatMap(({ name, replicas: own }) =>
      own.map(
        ({ directory, lastIndex, clusterId }) =>
          `${directory} on ${name} (entry ${lastIndex} of database ${clusterId}) is not used, because that host has no replica that votes; to use it, copy it to one that has, and add it to -disks there`,
      ),
    );
  const choice = await findSource(options, { host, nodes, replicas, replaced }).catch((error: unknown) => {
    unused.forEach(options.reporter.warn);
    throw error;
  });
  const { source, timeMs, endMs, keeps, hasMajority, isArchivedLater, lines, archives } = choice;
  const replica = source.kind === 'replica' ? source.replica : undefined;
  const database = keeps[0]?.clusterId ?? randomBytes(16).toString('hex');
  const decision = {
    ...{
      timeMs,
      endMs,
      keeps,
      hasMajority,
      isArchivedLater,
      lines,
      archives,
      replica,
      database,
      kind: source.kind,
    },
    builder: surveys.find((survey) => survey.replicas.some((one) => one === replica))?.name ?? host.name,
    former: [...new Set([...choice.former, ...surveys.flatMap(({ seen }) => seen)])].filter(
      (id) => id !== database,
    ),
    warnings: [
      ...choice.warnings,
      ...(hasMajority ? [] : [...unused, ...warningsOfAbsent(options, company)]),
    ],
  };
  return { choice, decision };
}

function warningsOfAbsent(options: RecoverOptions, { surveys, without }: Company): string[] {
  const lacking = surveys
    .filter(({ lacksDisks }) => lacksDisks)
    .map(({ name }) => `the missing disks of ${name}`);
  const absent = isRestore(options.wanted) ? [] : [...without, ...lacking];
  const voters = surveys
    .flatMap(({ configured }) => configured)
    .filter(({ readReplica }) => readReplica !== true);
  const count = (some: typeof voters): number => new Set(some.map(({ id }) => id)).size;
  const mayServeAlone = count(voters.filter(({ host }) => without.includes(host))) > count(voters) / 2;
  return [
    ...(absent.length === 0
      ? []
      : [`${absent.join(', ')} may hold a newer state; if you can still bring one back, do that first`]),
    ...(mayServeAlone || without.length >= surveys.length
      ? [
          `${without.join(', ')} could go on as a second store if only the network has failed; make sure that s3d is stopped there, and start it only when these hosts run and can be reached`,
        ]
      : []),
  ];
}
