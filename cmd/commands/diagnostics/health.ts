import type { Finding, Health } from '../../../admin/cluster/api.ts';
import { bySeverity, findingsOf } from '../../../admin/cluster/findings.ts';
import { protectionLines } from '../../../admin/cluster/protection.ts';
import type { Call } from '../../cli/call.ts';
import { s3dCommand } from '../../../server/config/command_line.ts';
import { exitCodes, UsageError } from '../../../server/errors.ts';
import { askEach, Gateway } from './gateway.ts';

/** A finding with the gateways that have it. Its commands are whole command lines. */
export type SharedFinding = Finding & { readonly gateways: readonly string[] };

/** `s3d admin health`. */
export async function health(call: Call): Promise<number> {
  const gateways = await Gateway.select(call);
  const { answers, failures } = await askEach(gateways, examine);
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
  const healthy = findings.every(({ severity }) => severity === 'note');
  const names = gateways.map(({ name }) => name);
  // Gateways may not reach the same nodes. The one that sees the least is right for its clients.
  const [protection] = answers
    .flatMap(({ answer }) => answer.protection ?? [])
    .sort((a, b) => a.may_fail.nodes - b.may_fail.nodes || a.may_fail.hosts - b.may_fail.hosts);
  call.output.result({ healthy, gateways: names, findings, protection }, [
    ...findings.flatMap((finding) => findingText(finding, gateways.length)),
    ...(healthy ? [`ok: nothing is wrong, as seen from ${names.join(', ')}`] : []),
    ...protectionLines(protection),
  ]);
  return healthy ? exitCodes.ok : exitCodes.failure;
}

async function examine(
  gateway: Gateway,
): Promise<Pick<Health, 'protection'> & { readonly findings: Finding[] }> {
  const answer = await gateway.json<Health>('/health', { alsoStatus: 503 });
  if (answer.nodes !== undefined) return { ...answer, findings: findingsOf(answer) };
  // `/health` leaves out its details for a key that it doesn't accept, and in older versions. This route says why.
  try {
    return { findings: findingsOf({ ...answer, ...(await gateway.client.call('GET /nodes')) }) };
  } catch (error) {
    if (!(error instanceof UsageError) || error.kind !== 'unavailable') throw error;
    const problem = `the gateway gives no details: ${error.message}`;
    const remedy = 'while the database is down, only the keys in the config file work; use one of those';
    return { findings: [...findingsOf(answer), { severity: 'warning', problem, remedy, commands: [] }] };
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
  { severity, problem, remedy, commands, gateways }: SharedFinding,
  asked: number,
): string[] {
  return [
    `${severity}: ${problem}${gateways.length < asked ? ` (at ${gateways.join(', ')})` : ''}`,
    ...(remedy === undefined ? [] : [`  ${remedy}`]),
    ...commands.map((line) => `    ${line}`),
  ];
}
