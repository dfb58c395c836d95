import type { Subject } from './row.ts';

export const retention = {
  title: 'Deletion, versions and lifecycle',
  differences: {},
  deviations: {},
} satisfies Subject;
