import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { codeText, usablePercent } from '../../../../backend/distributed/erasure/codec.ts';
import { counted } from '../../../../base/text/counted.ts';
import { writeMachine, type Machine } from '../../../../provision/plan/create.ts';
import { requireEmpty } from '../../../../provision/plan/created_paths.ts';
import { deviceWarnings, requireOffDisks } from '../../../../provision/plan/local_disks.ts';
import {
  allDisks,
  defaultDbDisks,
  failureLines,
  machineCode,
  machineTolerance,
  parseDbDisks,
  parseMachineCode,
} from '../../../../provision/plan/machine_choice.ts';
import type { LocalDisk } from '../../../../provision/plan/survey.ts';
import { certificateDirectory } from '../../../../server/certificates/cluster_identity.ts';
import { configFlag, s3dCommand, s3dCommandAnywhere } from '../../../../server/config/command_line.ts';
import { defaultConfigFile } from '../../../../server/config/flags.ts';
import { metadataAdvice } from '../../../../server/disks/metadata_advice.ts';
import type { Call } from '../../../cli/call.ts';
import { recoveryKeyLines } from '../../recovery_key/key_lines.ts';
import { askAddress, askBasePath, askPort, type Given } from './questions.ts';

interface GivenMachine extends Given {
  readonly disks: readonly LocalDisk[];
  /** Absolute path of the config. */
  readonly file: string;
}

/** Runs `s3d init -disks` without `-hosts`, which makes a store on the disks of this machine. */
export async function initMachine(call: Call, given: GivenMachine): Promise<void> {
  const machine = await chooseMachine(call, given);
  await reportMachine(call, machine, { recoveryKey: await writeMachine(machine) });
}

export async function chooseMachine(
  call: Call,
  { disks, file, flags, questions }: GivenMachine,
): Promise<Machine> {
  if (call.has('db-disks') && call.has('databases'))
    throw call.mistake('give either -db-disks or -databases');
  const named = call.text('db-disks');
  const dbDisks =
    named === undefined ? defaultDbDisks(disks, call.text('databases')) : await parseDbDisks(named, disks);
  const all = allDisks({ disks, dbDisks });
  // A single disk can't be lost anyway, so it may hold everything.
  const expendable = all.length === 1 ? [] : all;
  requireOffDisks(file, { disks: expendable, flag: '-config' });
  const code = await questions.ask({
    given: call.text('code'),
    text: 'Erasure code, as data + parity shards',
    default: codeText(machineCode(disks)),
    parse: (text) => parseMachineCode(text, disks),
  });
  const host = await askAddress(questions, flags);
  const port = await askPort(questions, { flags });
  const basePath = await askBasePath(questions, {
    flags,
    text: 'Folder for certificates and secrets',
    check: (path) => {
      requireOffDisks(path, { disks: expendable, flag: '-base-path' });
      requireEmpty(path, '-base-path');
    },
  });
  return {
    disks,
    dbDisks,
    code,
    keepsCode: call.has('code'),
    file,
    basePath,
    host,
    port,
    dialect: flags.dialect,
  };
}

/** @param options.serviceStart the command that starts the store, if it is a service, which needs no advice on that */
export async function reportMachine(
  call: Call,
  machine: Machine,
  { recoveryKey, serviceStart }: { readonly recoveryKey: string; readonly serviceStart?: string },
): Promise<void> {
  const { disks, dbDisks, code, file, basePath } = machine;
  const tolerance = machineTolerance(machine);
  const isDefault = file === resolve(defaultConfigFile);
  const warnings = deviceWarnings(allDisks(machine), [file, basePath]);
  if (isDefault && existsSync('cluster.toml'))
    warnings.push(
      `in this folder, s3d admin reads cluster.toml unless it is given -config ${defaultConfigFile}`,
    );
  const start = serviceStart ?? s3dCommandAnywhere(...configFlag(file));
  const paths = (list: readonly LocalDisk[]): string[] => list.map(({ path }) => path);
  const advice = await metadataAdvice({
    metadata: paths(dbDisks),
    others: [...paths(disks), basePath],
    remedy:
      `if you have three SSDs, remove ${file}, ${basePath} and the folders db and shards on the disks, ` +
      'and run init again with -db-disks; with only one, the store would stop when that SSD fails',
  });
  if (advice !== undefined) warnings.push(advice);
  const text = [
    `Shards on ${counted(disks.length, 'disk')}, and ${dbDisks.length === 1 ? 'the database' : 'databases'} on ${paths(dbDisks).join(', ')}.`,
    `Erasure code ${codeText(code)}: ${usablePercent(code)}% of the space is usable.`,
    ...failureLines(machine),
    ...warnings.map((warning) => `warning: ${warning}`),
    '',
    `made ${file}: the config, with the secret access key`,
    `made ${basePath}: the store's secret and its certificates`,
    'Keep both private. Each disk has a sealed copy of them.',
    '',
    ...recoveryKeyLines(recoveryKey),
    ...(serviceStart === undefined
      ? [
          '',
          `Start s3d ${isDefault ? 'in this folder ' : ''}with:`,
          '',
          `  ${isDefault ? s3dCommand() : start}`,
        ]
      : []),
  ].join('\n');
  const json = {
    config: file,
    base_path: basePath,
    ca: join(certificateDirectory({ base_path: basePath }), 'ca.pem'),
    recovery_key: recoveryKey,
    disks: paths(disks),
    db_disks: paths(dbDisks),
    rs: code,
    survives: {
      disks_for_reads: tolerance.disksForReads,
      disks_for_writes: tolerance.disksForWrites,
      disks: tolerance.disks,
      disks_without_loss: tolerance.disksWithoutLoss,
    },
    warnings,
    start,
  };
  call.output.verbatim(json, text);
}
