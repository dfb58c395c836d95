import type { Predicates } from './difference.ts';

export const access: Predicates = {};
