import type { Predicates } from './difference.ts';

export const clients: Predicates = {};
