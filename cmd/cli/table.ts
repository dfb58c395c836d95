import type { Command } from './command.ts';
import { databaseCommands } from './table/database.ts';
import { dataCommands } from './table/data.ts';
import { diagnosticCommands } from './table/diagnostics.ts';
import { diskCommands } from './table/disks.ts';
import { lockCommands } from './table/locks.ts';
import { maintenanceCommands } from './table/maintenance.ts';
import { nodeCommands } from './table/nodes.ts';
import { programCommands } from './table/program.ts';
import { settingCommands } from './table/settings.ts';
import { setupCommands } from './table/setup.ts';
import { userCommands } from './table/users.ts';

/** All commands, in the order in which help lists them. */
export const commands: readonly Command[] = [
  ...setupCommands,
  ...diagnosticCommands,
  ...nodeCommands,
  ...diskCommands,
  ...maintenanceCommands,
  ...settingCommands,
  ...userCommands,
  ...databaseCommands,
  ...lockCommands,
  ...dataCommands,
  ...programCommands,
];
