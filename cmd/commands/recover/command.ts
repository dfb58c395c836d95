import { isLevelFull } from '../../../base/level/level_store.ts';
import { isNoSpace } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { usesPostgres } from '../../../server/config/postgres.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { requestOf } from '../../../provision/database/replay.ts';
import { withServerConfig } from '../../../provision/recover/server_disks.ts';
import { openHost } from '../../../provision/recover/host.ts';
import { recoverCluster } from '../../../provision/recover/hosts/recover_cluster.ts';
import { recoverFiles, recoverMachine } from '../../../provision/recover/machine.ts';

/** Runs `s3d recover`. */
export async function recover(call: Call): Promise<number> {
  checkFlags(call);
  return withServerConfig(call, recoverHost);
}

async function recoverHost(call: Call): Promise<number> {
  const host = await openHost(call);
  try {
    if (usesPostgres(host.config)) return await recoverFiles(call, host);
    if (host.name !== undefined) return await recoverCluster(call, { ...host, name: host.name });
    if (call.has('without')) throw call.mistake('-without: this store has only one host');
    return await recoverMachine(call, host);
  } catch (error) {
    if (!isNoSpace(error) && !isLevelFull(error)) throw error;
    throw new UsageError(
      `a disk is full (${messageOf(error)}); a recovery needs room for two copies of the metadata, of which -work-dir DIR puts one elsewhere`,
      { kind: 'unavailable', cause: error },
    );
  } finally {
    await host.close();
  }
}

function checkFlags(call: Call): void {
  const other = ['to', 'archive', 'database'].find((flag) => call.has(flag));
  if (call.has('backup') && other !== undefined) throw call.mistake(`give either -backup or -${other}`);
  if (call.has('chain') && !call.has('to')) throw call.mistake('-chain needs -to');
  if (call.has('to')) requestOf(call);
}
