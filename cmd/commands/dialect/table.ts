import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

/** Commands for the meaning that the store gives to requests. */
export const dialectCommands: readonly Command[] = [
  {
    name: 'admin dialect',
    summary: "show whether the store gives requests AWS's meaning or MinIO's",
    shared: accessFlags,
    load: () => import('./dialect.ts').then(({ showDialect }) => showDialect),
  },
  {
    name: 'admin dialect set',
    args: 'DIALECT',
    summary: 'list what the dialect aws or minio would change, and then set it',
    details: 'A paired site changes too. When the command ends, every gateway uses the dialect.',
    flags: {
      'dry-run': { help: 'only list what would change' },
      yes: { help: 'change it without a question' },
    },
    shared: accessFlags,
    load: () => import('./dialect.ts').then(({ setDialect }) => setDialect),
  },
];
