/**
 * Judges placements for the repair queue. Content is crowded if all its shards have a node, but so many are in one
 * failure domain that it survives fewer failures than the members allow.
 */
import { createHash } from 'node:crypto';
import type { Operation } from '../../../s3db/database.ts';
import { deleteRow } from '../../state/state_rows.ts';
import { encodeLocator, type ContentLayout } from '../locator.ts';
import {
  domainLevels,
  domainOf,
  domainsFor,
  type DomainNode,
  type Tolerance,
} from '../placement/failure_domains.ts';
import { membersAt } from '../placement/member_lists.ts';
import { crowdedKey, crowdedOperation } from './repair_rows.ts';

export function isCrowded(members: readonly DomainNode[], content: ContentLayout): boolean {
  const { placement } = content;
  return (
    domainsFor(members, content).isLessProtected(placement) &&
    !membersAt(members, placement).includes(undefined)
  );
}

/** Returns the operation that queues the content or takes it off the queue, for the batch that sets its placement. */
export function crowdingOperation(members: readonly DomainNode[], content: ContentLayout): Operation {
  return isCrowded(members, content)
    ? crowdedOperation(content, encodeLocator(content))
    : deleteRow(crowdedKey(content));
}

/** Returns whether `a` survives fewer failures than `b` on some level. */
export function isWeaker(a: Tolerance, b: Tolerance): boolean {
  return (['node', ...domainLevels] as const).some((level) => (a[level] ?? 0) < (b[level] ?? 0));
}

/**
 * Returns a name for all that `isCrowded` depends on in the members. Undefined if no content can be crowded, because on
 * each level all nodes are in one domain or each is in its own.
 */
export function domainsName(members: readonly DomainNode[]): string | undefined {
  const counts = domainLevels.map((level) => new Set(members.map((node) => domainOf(node, level))).size);
  if (counts.every((count) => count === 1 || count === members.length)) return undefined;
  const places = members
    .filter((node) => node.emptying !== true)
    .map((node) => JSON.stringify([node.id, node.set, domainOf(node, 'host')]));
  return createHash('sha256').update(places.sort().join()).digest('hex').slice(0, 32);
}
