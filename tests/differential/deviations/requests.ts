import type { Predicates } from './difference.ts';

export const requests: Predicates = {};
