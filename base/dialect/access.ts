import type { Subject } from './row.ts';

export const access = {
  title: 'Access',
  differences: {},
  deviations: {},
} satisfies Subject;
