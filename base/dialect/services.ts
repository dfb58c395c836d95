import type { Subject } from './row.ts';

export const services = {
  title: 'Events and sign-in',
  differences: {},
  deviations: {},
} satisfies Subject;
