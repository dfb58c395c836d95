import type { Command } from '../../cli/command.ts';
import { accessFlags } from '../shared_flags.ts';

const named = { args: 'CLASS', shared: accessFlags };

/** Commands for storage classes in remotes. */
export const tierCommands: readonly Command[] = [
  {
    ...named,
    name: 'admin tier add',
    summary: "make a remote's bucket a storage class, to which lifecycle rules can move objects",
    details:
      'It first writes, reads and deletes a small object there. A tier is no backup: it has the only copy.',
    flags: {
      remote: { value: 'NAME', help: "a remote of 's3d admin remote add'", required: true },
      bucket: { value: 'NAME', help: 'an existing bucket at the remote', required: true },
      prefix: { value: 'PATH', help: 'folder in that bucket' },
    },
    load: () => import('./tiers.ts').then(({ addTier }) => addTier),
  },
  {
    ...named,
    name: 'admin tier alias',
    args: 'CLASS ALIAS',
    summary: 'let lifecycle rules name a tier as GLACIER or DEEP_ARCHIVE',
    details:
      "Terraform takes only AWS's names of classes. Objects keep the tier's own name, so the AWS CLI still downloads them.",
    flags: { remove: { help: 'remove the alias, if no rule names it' } },
    load: () => import('./tiers.ts').then(({ aliasTier }) => aliasTier),
  },
  {
    name: 'admin tier list',
    summary: 'list the tiers with what they hold',
    shared: accessFlags,
    load: () => import('./tiers.ts').then(({ listTiers }) => listTiers),
  },
  {
    ...named,
    name: 'admin tier check',
    summary: 'check now that a tier holds its content, and wait for the result',
    details:
      'It reads the end of each object at the remote, and exits with 1 unless all are there. The store does the work, also after this command has ended.',
    load: () => import('./tiers.ts').then(({ checkTier }) => checkTier),
  },
  {
    ...named,
    name: 'admin tier recall',
    summary: 'stop transitions to a tier, and bring all its content back',
    details: 'The store does the work, also after this command has ended, and retries what fails.',
    flags: { wait: { help: 'show the progress until everything is back' } },
    load: () => import('./tiers.ts').then(({ recallTier }) => recallTier),
  },
  {
    ...named,
    name: 'admin tier resume',
    summary: 'end a recall, so that lifecycle rules move objects to the tier again',
    load: () => import('./tiers.ts').then(({ resumeTier }) => resumeTier),
  },
  {
    ...named,
    name: 'admin tier take-over',
    summary: 'let this store delete in a tier again, after the store was restored or moved',
    details: 'Never run it in a copy for a drill: that copy would delete content that the original needs.',
    load: () => import('./tiers.ts').then(({ takeOverTier }) => takeOverTier),
  },
  {
    ...named,
    name: 'admin tier remove',
    summary: 'remove a tier that holds nothing and that no lifecycle rule names',
    load: () => import('./tiers.ts').then(({ removeTier }) => removeTier),
  },
];
