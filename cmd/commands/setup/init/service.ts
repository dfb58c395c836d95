import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { NodeFileSystem } from '../../../../base/files/node_file_system.ts';
import { parseList } from '../../../../provision/plan/lists.ts';
import { parseLocalDisks } from '../../../../provision/plan/local_disks.ts';
import { allDisks } from '../../../../provision/plan/machine_choice.ts';
import { hasStoreOn, installStore, requireUsable, startUnit } from '../../../../provision/service/install.ts';
import { requireUnit, unit, unitOwner, unitProperty } from '../../../../provision/service/unit.ts';
import { clearUnused } from '../../../../provision/service/unused.ts';
import { certificateDirectory } from '../../../../server/certificates/cluster_identity.ts';
import type { Config } from '../../../../server/config/config.ts';
import { loadConfig } from '../../../../server/config/load.ts';
import type { Owner } from '../../../../server/disks/owners.ts';
import { UsageError } from '../../../../server/errors.ts';
import type { Call } from '../../../cli/call.ts';
import { AdminClient } from '../../client/admin_client.ts';
import { chooseMachine, reportMachine } from './machine.ts';
import type { Given } from './questions.ts';

const foreignFlags = ['hosts', 'zone', 'rack', 'out', 'backend', 'config', 'base-path'];
const choiceFlags = ['db-disks', 'code', 'databases', 'host', 'port'];
const lockFolder = '/run/s3d-init';
const readyMs = 180_000;

/** Runs `s3d init -service`, which makes a store on this machine's disks for the unit, and starts it. */
export async function initService(call: Call, given: Given): Promise<void> {
  const foreign = foreignFlags.find((flag) => call.has(flag));
  if (foreign !== undefined) throw call.mistake(`give either -service or -${foreign}`);
  const named = call.text('disks');
  if (named === undefined) throw call.mistake('-service needs -disks');
  await requireUnit();
  const owner = await unitOwner();
  // A second run would take the files of this one for leftovers.
  await mkdir(lockFolder, { recursive: true, mode: 0o700 });
  const lock = await new NodeFileSystem().lock(lockFolder);
  try {
    if (await hasStoreOn(parseList(named, '-disks').map((disk) => resolve(disk)))) reportKept(call);
    else await makeStore(call, { ...given, named, owner });
  } finally {
    await lock.release();
  }
  const config = await loadConfig(unit.config);
  await startUnit(config, owner);
  await waitUntilReady(call);
  nextSteps(config).forEach(call.output.note);
}

function reportKept(call: Call): void {
  const unused = choiceFlags.filter((flag) => call.has(flag));
  for (const flag of unused) call.output.warn(`-${flag} has no effect on a store that exists`);
  call.output.result({ config: unit.config, base_path: unit.basePath }, [
    `${unit.config} has a store on these disks already; its config and keys stay as they are.`,
    `If you lack its recovery key, make another: sudo s3d admin recovery-key new -replace -config ${unit.config}`,
  ]);
}

async function makeStore(
  call: Call,
  { flags, questions, named, owner }: Given & { readonly named: string; readonly owner: Owner },
): Promise<void> {
  await clearUnused();
  const disks = await parseLocalDisks(named, '-disks');
  // The other disks are known only after the questions, which nobody should answer in vain.
  for (const disk of disks) await requireUsable(disk);
  const machine = await chooseMachine(call, {
    disks,
    file: unit.config,
    flags: { ...flags, basePath: unit.basePath },
    questions,
  });
  for (const disk of allDisks(machine).slice(disks.length)) await requireUsable(disk);
  const recoveryKey = await installStore(machine, owner);
  await reportMachine(call, machine, { recoveryKey, serviceStart: `systemctl start ${unit.name}` });
}

async function waitUntilReady(call: Call): Promise<void> {
  const client = await AdminClient.open(call.with('config', unit.config));
  const endMs = performance.now() + readyMs;
  for (;;) {
    const problem = await client.call('GET /health/write').then(
      () => undefined,
      (error: unknown) => {
        if (error instanceof UsageError) return error.message;
        throw error;
      },
    );
    if (problem === undefined) return;
    const hasEnded = (await unitProperty('ActiveState')) !== 'active';
    if (hasEnded || performance.now() > endMs) {
      throw new UsageError(
        `init: the store is made, but the service ${hasEnded ? 'has ended' : `isn't ready: ${problem}`}\n` +
          `'journalctl -u ${unit.name}' says why; correct that, and run this again`,
        { kind: 'unavailable' },
      );
    }
    await delay(250);
  }
}

function nextSteps(config: Config): string[] {
  return [
    '',
    'The service s3d is ready, and starts with this machine. Try it:',
    '',
    `  eval "$(sudo s3d env -config ${unit.config})"`,
    `  sudo cat ${join(certificateDirectory(config), 'ca.pem')} > ca.pem && export AWS_CA_BUNDLE=$PWD/ca.pem`,
    '  aws s3 mb s3://first',
    `  sudo s3d admin health -config ${unit.config}`,
  ];
}
