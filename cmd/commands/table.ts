import type { Command } from '../cli/command.ts';
import { accessCommands } from './access/table.ts';
import { applyCommands } from './apply/table.ts';
import { codeCommands } from './code/table.ts';
import { databaseCommands } from './database/table.ts';
import { encryptionCommands } from './encryption/table.ts';
import { exportCommands } from './export/table.ts';
import { diagnosticCommands } from './diagnostics/table.ts';
import { diskCommands } from './disks/table.ts';
import { jobCommands } from './jobs/table.ts';
import { limitCommands } from './limits/table.ts';
import { lockCommands } from './lock/table.ts';
import { maintenanceCommands } from './maintenance/table.ts';
import { migrateCommands } from './migrate/table.ts';
import { nodeCommands } from './nodes/table.ts';
import { programCommands } from './program/table.ts';
import { recoverCommands } from './recover/table.ts';
import { recoveryKeyCommands } from './recovery_key/table.ts';
import { remoteCommands } from './remotes/table.ts';
import { eventCommands } from './events/table.ts';
import { replicationCommands } from './replication/table.ts';
import { siteCommands } from './sites/table.ts';
import { serverCommands } from './server/table.ts';
import { settingCommands } from './settings/table.ts';
import { setupCommands } from './setup/table.ts';
import { tierCommands } from './tiers/table.ts';
import { undoCommands } from './undo/table.ts';
import { userCommands } from './users/table.ts';
import { walCommands } from './wal/table.ts';
import { clockCommands } from './clock/table.ts';
import { dialectCommands } from './dialect/table.ts';

/** All commands, in the order in which the reference lists them. */
export const commands: readonly Command[] = [
  ...setupCommands,
  ...serverCommands,
  ...diagnosticCommands,
  ...nodeCommands,
  ...diskCommands,
  ...recoverCommands,
  ...codeCommands,
  ...dialectCommands,
  ...clockCommands,
  ...jobCommands,
  ...maintenanceCommands,
  ...undoCommands,
  ...settingCommands,
  ...userCommands,
  ...accessCommands,
  ...limitCommands,
  ...applyCommands,
  ...remoteCommands,
  ...migrateCommands,
  ...eventCommands,
  ...replicationCommands,
  ...siteCommands,
  ...tierCommands,
  ...databaseCommands,
  ...recoveryKeyCommands,
  ...encryptionCommands,
  ...lockCommands,
  ...exportCommands,
  ...walCommands,
  ...programCommands,
];
