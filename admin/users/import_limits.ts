/** Limits of one import, which a gateway checks in memory as a whole. `entities` applies to each kind. */
export const importLimits = { entities: 50_000, bodyMiB: 64 } as const;
