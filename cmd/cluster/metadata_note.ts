import { counted } from '../../base/counted.ts';
import { contentTolerance, levels, majorityOf, tolerable, voterSizes, type Situation } from './tolerance.ts';

/**
 * Returns a note if the metadata is less protected than the content: if the first failure of a kind that the content
 * survives stops the database, or if the failures that it survives can take all replicas.
 */
export function metadataNote({ members, codes, voters = [] }: Situation): string | undefined {
  if (voters.length === 0) return undefined;
  const ofCodes = codes.map((code) => contentTolerance({ members, codes: [code] }));
  const gaps = levels.flatMap((level) => {
    const survived = Math.max(...ofCodes.map((tolerance) => tolerance[level] ?? 0));
    const sizes = voterSizes(voters, { members, level });
    const losesAll = sizes.length <= survived;
    if (survived < 1 || (!losesAll && tolerable(sizes, voters.length - majorityOf(voters)) > 0)) return [];
    const kind = level === 'node' ? 'disk' : level;
    const effect = losesAll ? `${counted(sizes.length, kind)} can take all of it` : `1 ${kind} can stop it`;
    return [`the loss of ${effect}, while the content survives that of ${survived}`];
  });
  if (gaps.length === 0) return undefined;
  const hosts = [...new Set(voters.map(({ host }) => host))];
  return (
    `the metadata is less protected than the content, with ${counted(voters.length, 'database replica')} on ${hosts.join(', ')}: ` +
    `${gaps.join('; ')}. Add replicas elsewhere, and keep backups of the metadata`
  );
}
