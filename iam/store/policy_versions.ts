import { limits } from './checks.ts';
import type { ManagedPolicy } from './entities.ts';

type Versions = Pick<ManagedPolicy, 'versions' | 'defaultVersion' | 'lastVersion'>;

export function defaultDocument(policy: Versions | undefined): string | undefined {
  return policy?.versions.find(({ number }) => number === policy.defaultVersion)?.document;
}

/** Makes a document the default version, unless it is that already. The oldest version gives way if there is no room. */
export function withVersion(
  policy: Versions | undefined,
  version: { readonly document: string; readonly createdMs: number },
): Partial<Versions> {
  if (defaultDocument(policy) === version.document) return {};
  const { versions = [], lastVersion = 0 } = policy ?? {};
  const number = lastVersion + 1;
  const kept = versions.slice(1 - limits.policyVersions);
  return { versions: [...kept, { number, ...version }], defaultVersion: number, lastVersion: number };
}
