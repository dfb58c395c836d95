import { setTimeout as sleep } from 'node:timers/promises';
import type { Finding, Health } from '../../../admin/cluster/api.ts';
import { archiveLine } from '../../../admin/cluster/archive_lines.ts';
import { bySeverity, findingsOf, unknownFinding } from '../../../admin/cluster/findings.ts';
import { summaryOf } from '../../../admin/cluster/summary.ts';
import { verdictOf } from '../../../admin/cluster/verdict.ts';
import type { Call } from '../../cli/call.ts';
import { s3dCommand } from '../../../server/config/command_line.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { askEach, Gateway } from './gateway.ts';

/** A finding with the gateways that have it. Its commands are whole command lines. */
export type SharedFinding = Finding & { readonly gateways: readonly string[] };

/** A gateway that has just started, or is busy, is asked again for this long while its verdict is unknown. */
const patienceMs = 5000;
const retryMs = 500;

type Examined = Health & { readonly findings: Finding[] };

/** `s3d admin health`. */
export async function health(call: Call): Promise<number> {
  const gateways = await Gateway.select(call);
  const { answers, failures } = await askEach(gateways, examinePatiently);
  // A wrong key or address says nothing about the store.
  const mistake = failures.find(({ error }) => error.kind !== 'unreachable' && error.kind !== 'unavailable');
  if (mistake !== undefined && answers.length === 0) throw mistake.error;
  const byProblem = new Map<string, SharedFinding>();
  const silent = failures.map(({ gateway, error }) => ({ gateway, answer: { findings: [noAnswer(error)] } }));
  for (const { gateway, answer } of [...silent, ...answers]) {
    for (const finding of answer.findings) {
      const commands = finding.commands.map((words) => commandLine(call, { words, gateway }));
      const known = byProblem.get(finding.problem) ?? { ...finding, commands, gateways: [] };
      byProblem.set(finding.problem, { ...known, gateways: [...known.gateways, gateway.name] });
    }
  }
  const findings = [...byProblem.values()].sort(bySeverity);
  const verdict = verdictOf(findings);
  const healthy = verdict === 'good';
  const names = gateways.map(({ name }) => name);
  // Gateways may not reach the same nodes. The one that sees the least is right for its clients.
  const [protection] = answers
    .flatMap(({ answer }) => answer.protection ?? [])
    .sort((a, b) => a.may_fail.nodes - b.may_fail.nodes || a.may_fail.hosts - b.may_fail.hosts);
  const [worst] = answers.map(({ answer }) => answer).sort(worstFirst);
  const summary = worst && (worst.summary ?? summaryOf(worst));
  const archives = worst?.archives;
  const disks = worst?.disks_may_fail;
  const json = { healthy, verdict, summary, gateways: names, findings, protection, archives };
  const more = { disks_may_fail: disks, sleeping_disks: worst?.sleeping_disks, dialect: worst?.dialect };
  call.output.result({ ...json, ...more }, [
    // The filesystem backend has no disks to count.
    ...(summary === undefined || worst?.nodes?.length === 0 ? [] : [summary]),
    ...(disks === undefined ? [] : [disks.text]),
    ...(archives ?? []).map(archiveLine),
    ...findings.flatMap((finding) => findingText(finding, gateways.length)),
    ...(healthy ? [`ok: nothing is wrong, as seen from ${names.join(', ')}`] : []),
  ]);
  return healthy ? exitCodes.ok : exitCodes.failure;
}

function worstFirst(a: Examined, b: Examined): number {
  const isGood = ({ findings }: Examined): number => Number(verdictOf(findings) === 'good');
  const spare = ({ protection }: Examined): number => protection?.may_fail.nodes ?? -1;
  return (
    Number(a.status === 'ok') - Number(b.status === 'ok') || isGood(a) - isGood(b) || spare(a) - spare(b)
  );
}

async function examinePatiently(gateway: Gateway): Promise<Examined> {
  const endMs = performance.now() + patienceMs;
  for (;;) {
    const examined = await examine(gateway);
    if (verdictOf(examined.findings) !== 'unknown' || performance.now() >= endMs) return examined;
    await sleep(retryMs);
  }
}

async function examine(gateway: Gateway): Promise<Examined> {
  const answer = await gateway.json<Health>('/health', { alsoStatus: 503 });
  if (answer.nodes !== undefined) return { ...answer, findings: findingsOf(answer) };
  // `/health` leaves out its details for a key that it doesn't accept, and in older versions. This route says why.
  try {
    const list = await gateway.client.call('GET /nodes');
    const both = { ...answer, ...list };
    // A version with a summary has details too. So it could not look up the key a moment ago.
    const lacking =
      list.summary === undefined ? [] : [unknownFinding('the gateway gives no details', 'ask again')];
    return { ...both, findings: [...findingsOf(both), ...lacking] };
  } catch (error) {
    if (!(error instanceof UsageError) || error.kind !== 'unavailable') throw error;
    const problem = `the gateway gives no details: ${error.message}`;
    const remedy = 'while the database is down, only the keys in the config file work; use one of those';
    return { ...answer, findings: [...findingsOf(answer), unknownFinding(problem, remedy)] };
  }
}

function noAnswer({ message }: UsageError): Finding {
  const remedy = 'start s3d there, or look into its log';
  return { severity: 'error', problem: message, remedy, commands: [] };
}

/** Completes a command with the flags by which this one found the store. */
function commandLine(
  call: Call,
  { words, gateway }: { readonly words: string; readonly gateway: Gateway },
): string {
  const flags = ['config', 'base-path', 'profile', 'access-key', 'tls-ca'].flatMap((flag) => {
    const value = call.text(flag);
    return value === undefined ? [] : [`-${flag}`, value];
  });
  const url = call.has('url') || call.has('all') ? ['-url', gateway.url.origin] : [];
  return s3dCommand(...words.split(' '), ...flags, ...url);
}

function findingText(
  { severity, unknown, problem, effect, remedy, commands, gateways }: SharedFinding,
  asked: number,
): string[] {
  return [
    `${unknown === true ? 'unknown' : severity}: ${problem}${gateways.length < asked ? ` (at ${gateways.join(', ')})` : ''}`,
    ...[effect, remedy].flatMap((line) => (line === undefined ? [] : [`  ${line}`])),
    ...commands.map((line) => `    ${line}`),
  ];
}
