import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, rename } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { syncDirectory } from '../../../../base/files/durable_files.ts';
import { NodeFileSystem } from '../../../../base/files/node_file_system.ts';
import { certificateDirectory } from '../../../../server/certificates/cluster_identity.ts';
import type { Config } from '../../../../server/config/config.ts';
import type { Flags } from '../../../../server/config/flags.ts';
import { loadConfig } from '../../../../server/config/load.ts';
import { directoriesOf, diskFolder } from '../../../../server/disks/directories.ts';
import { giveDisk, giveFile, giveTree, type Owner } from '../../../../server/disks/owners.ts';
import { UsageError } from '../../../../server/errors.ts';
import type { Call } from '../../../cli/call.ts';
import { AdminClient } from '../../client/admin_client.ts';
import { parseList } from '../../../../provision/plan/lists.ts';
import { parseLocalDisks, type LocalDisk } from '../../../../provision/plan/local_disks.ts';
import { chooseMachine, reportMachine, writeMachine } from './machine.ts';
import { allDisks } from '../../../../provision/plan/machine_plan.ts';
import type { Questions } from './questions.ts';
import { allowDisks, requireVisible } from '../../../../provision/service/sandbox.ts';
import {
  hasSystemd,
  runProgram,
  unit,
  unitOwner,
  unitProperty,
  userPasses,
} from '../../../../provision/service/unit.ts';
import { clearUnused, unfinishedConfig } from '../../../../provision/service/unused.ts';

const foreignFlags = ['hosts', 'zone', 'rack', 'out', 'backend', 'config', 'base-path'];
const choiceFlags = ['db-disks', 'code', 'databases', 'host', 'port'];
const lockFolder = '/run/s3d-init';
const readyMs = 180_000;

interface Given {
  readonly flags: Flags;
  readonly questions: Questions;
}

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
  const disks = directoriesOf({ nodes: config.nodes, dbs: config.db }).map(({ role, path }) =>
    role === 'db' ? dirname(path) : diskFolder(path),
  );
  for (const disk of disks) await giveDisk(disk, owner);
  await allowDisks(disks);
  await runProgram('systemctl', 'enable', '--now', unit.name);
  await waitUntilReady(call);
  nextSteps(config).forEach(call.output.note);
}

async function requireUnit(): Promise<void> {
  if (process.getuid?.() !== 0) throw new UsageError('init: -service needs root; run it with sudo');
  if (!hasSystemd()) throw new UsageError("init: -service needs systemd, which doesn't run on this machine");
  const hasFolders = [dirname(unit.config), unit.basePath].every((folder) => existsSync(folder));
  if (!hasFolders || (await unitProperty('LoadState')) !== 'loaded')
    throw new UsageError(`init: -service needs the unit ${unit.name} and the folders of the Debian package`);
}

/** Returns whether an earlier run has got as far as the config. What follows that is safe to repeat. */
async function hasStoreOn(disks: readonly string[]): Promise<boolean> {
  if (!existsSync(unit.config)) return false;
  const { nodes } = await loadConfig(unit.config);
  return disks.every((disk) => nodes.some(({ path }) => diskFolder(path) === disk));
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
  const disks = parseLocalDisks(named, '-disks');
  // The other disks are known only after the questions, which nobody should answer in vain.
  for (const disk of disks) await requireUsable(disk);
  const machine = await chooseMachine(call, {
    disks,
    file: unit.config,
    flags: { ...flags, basePath: unit.basePath },
    questions,
  });
  for (const disk of allDisks(machine).slice(disks.length)) await requireUsable(disk);
  const recoveryKey = await writeMachine(machine, {
    file: unfinishedConfig,
    finish: async (made) => {
      for (const path of made) await giveTree(path, owner);
      await chmod(unfinishedConfig, 0o640);
      await giveFile(unfinishedConfig, { uid: 0, gid: owner.gid });
    },
  });
  await rename(unfinishedConfig, unit.config);
  await syncDirectory(dirname(unit.config));
  reportMachine(call, machine, { recoveryKey, serviceStart: `systemctl start ${unit.name}` });
}

/** The user must be able to make folders on a disk, because replicas move. It gets an empty disk, but no other files. */
async function requireUsable({ path, realPath }: LocalDisk): Promise<void> {
  requireVisible(path);
  for (const folder of new Set([dirname(path), dirname(realPath)])) {
    if (!(await userPasses('-x', folder)))
      throw new UsageError(
        `the user ${unit.user} can't enter ${folder}; mount the disk elsewhere, such as in /mnt`,
      );
  }
  const other = (await readdir(path)).find((name) => name !== 'lost+found');
  if (other === undefined || (await userPasses('-w', path))) return;
  throw new UsageError(
    `${path} has other files, such as ${other}, so it isn't given to the user ${unit.user}; make an empty folder on it, and name that`,
  );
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
