import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../ui/format.ts';
import { childrenOf, find, textAt, type Xml } from '../api/xml.ts';
import { conditionsOf } from './rules.ts';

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
  const moves = childrenOf(rule, 'Transition', 'NoncurrentVersionTransition').map((move) =>
    [
      move.name === 'Transition' ? 'moves objects' : 'moves old versions',
      ...phrases(move, {
        StorageClass: (text) => `to ${text}`,
        Days: (text) => `after ${days(text)}`,
        Date: (text) => `from ${text.slice(0, 10)} on`,
        NoncurrentDays: (text) => `after ${days(text)}`,
        NewerNoncurrentVersions: (text) => `except the newest ${text}`,
      }),
    ].join(' '),
  );
  const isWhole = textAt(rule, 'Expiration/ExpiredObjectAllVersions').trim() === 'true';
  const deletions = phrases(rule, {
    'Expiration/Days': (text) =>
      `deletes objects${isWhole ? ' with all their versions' : ''} after ${days(text)}`,
    'DelMarkerExpiration/Days': (text) => `deletes all versions of deleted objects after ${days(text)}`,
    'Expiration/Date': (text) => `deletes objects of any age from ${text.slice(0, 10)} on`,
    'Expiration/ExpiredObjectDeleteMarker': (text) =>
      text.trim().toLowerCase() === 'true' ? 'removes leftover delete markers' : '',
    'NoncurrentVersionExpiration/NoncurrentDays': (text) =>
      `deletes old versions after ${days(text)}${kept === undefined ? '' : ` except the newest ${kept}`}`,
    'NoncurrentVersionExpiration/NewerNoncurrentVersions': (text) =>
      textAt(rule, 'NoncurrentVersionExpiration/NoncurrentDays') === ''
        ? `deletes old versions of any age except the newest ${text}`
        : '',
    'AbortIncompleteMultipartUpload/DaysAfterInitiation': (text) =>
      `aborts unfinished uploads after ${days(text)}`,
  });
  const isOff = textAt(rule, 'Status').trim() !== 'Enabled';
  return `${scope.join(', ')}: ${[...moves, ...deletions].join(', ') || 'does nothing yet'}${isOff ? ' (turned off)' : ''}`;
}
