import type { Subject } from './row.ts';

export const requests = {
  title: 'Requests and answers',
  differences: {},
  deviations: {},
} satisfies Subject;
