import { readableBytes } from '../../base/byte_sizes.ts';
import { counted } from '../ui/format.ts';
import { childrenOf, element, find, textAt, withChildren, type Xml } from '../api/xml.ts';

/** Returns all conditions of a rule in one element. S3 has three places for them: the rule, its `Filter`, and an `And`. */
export function conditionsOf(rule: Xml): Xml {
  const inFilter = childrenOf(rule, 'Filter').flatMap(({ children }) => children);
  return element('And', [
    ...childrenOf(rule, 'Prefix'),
    ...inFilter.flatMap((child) => (child.name === 'And' ? child.children : child)),
  ]);
}

export function withConditions(rule: Xml, conditions: Xml): Xml {
  const filter = element('Filter', conditions.children.length > 1 ? [conditions] : conditions.children);
  return withChildren(rule, ['Prefix', 'Filter'], [filter]);
}

/** Says in plain words what a rule does. */
export function describeRule(rule: Xml): string {
  const conditions = conditionsOf(rule);
  const phrases = (parent: Xml, table: Readonly<Record<string, (text: string) => string>>): string[] =>
    Object.entries(table).flatMap(([path, phrase]) =>
      textAt(parent, path) === '' ? [] : phrase(textAt(parent, path)) || [],
    );
  const days = (text: string): string => counted(Number(text), 'day');
  const kept = find(rule, 'NoncurrentVersionExpiration/NewerNoncurrentVersions')?.text;
  const prefix = textAt(conditions, 'Prefix');
  const scope = [
    prefix === ''
      ? 'Whole bucket'
      : `${prefix.endsWith('/') ? 'Below' : 'All names that begin with'} ${prefix}`,
    ...childrenOf(conditions, 'Tag').map((tag) => `tagged ${textAt(tag, 'Key')}=${textAt(tag, 'Value')}`),
    ...phrases(conditions, {
      ObjectSizeGreaterThan: (text) => `larger than ${readableBytes(Number(text))}`,
      ObjectSizeLessThan: (text) => `smaller than ${readableBytes(Number(text))}`,
    }),
  ];
  const actions = phrases(rule, {
    'Expiration/Days': (text) => `deletes objects after ${days(text)}`,
    'Expiration/Date': (text) => `deletes objects of any age from ${text.slice(0, 10)} on`,
    'Expiration/ExpiredObjectDeleteMarker': (text) =>
      text.trim().toLowerCase() === 'true' ? 'removes leftover delete markers' : '',
    'NoncurrentVersionExpiration/NoncurrentDays': (text) =>
      `deletes old versions after ${days(text)}${kept === undefined ? '' : ` except the newest ${kept}`}`,
    'AbortIncompleteMultipartUpload/DaysAfterInitiation': (text) =>
      `aborts unfinished uploads after ${days(text)}`,
  });
  const isOff = textAt(rule, 'Status').trim() !== 'Enabled';
  return `${scope.join(', ')}: ${actions.join(', ') || 'does nothing yet'}${isOff ? ' (turned off)' : ''}`;
}
