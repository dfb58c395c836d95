import type { Predicates } from './difference.ts';

export const retention: Predicates = {};
