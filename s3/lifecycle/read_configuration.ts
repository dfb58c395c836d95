import { parseDate } from '../../base/time/parse_date.ts';
import { given } from '../../base/given.ts';
import { randomUUID } from 'node:crypto';
import {
  encodeLifecycle,
  type Expiration,
  type LifecycleFilter,
  type LifecycleRule,
  type NoncurrentExpiration,
  type NoncurrentTransition,
  type Transition,
} from '../../backend/lifecycle/rules.ts';
import { S3Error } from '../errors.ts';
import { malformedXml, type XmlElement } from '../xml/read.ts';

const maxRules = 1000;
const maxIdLength = 255;
const maxNewerVersions = { s3: 100, minio: 1000 };
const dayMs = 24 * 60 * 60 * 1000;
const iso8601 = /^\d{4}-\d{2}-\d{2}(?:T\d{2}:\d{2}:\d{2}(?:\.\d{1,9})?(?:Z|[+-]\d{2}:\d{2}))?$/;

interface Reading {
  /** Days of a transition that has no time. Default: it must have one. */
  readonly defaultDays?: number | undefined;
  /** Whether the rules may have MinIO's forms, and get its meaning. */
  readonly isMinio?: boolean;
}

/**
 * Parses a `<LifecycleConfiguration>`.
 * @returns the text that is stored in the bucket's settings.
 * @throws S3Error MalformedXML, InvalidArgument, InvalidRequest
 */
export function readLifecycleConfiguration(document: XmlElement, reading: Reading = {}): string {
  if (reading.isMinio !== true) refuseExtension(document, 'ExpiryUpdatedAt');
  const rules = document.each('Rule', (rule) => readRule(rule, reading));
  if (rules.length === 0 || rules.length > maxRules) {
    throw malformedXml(`LifecycleConfiguration must have 1 to ${maxRules} Rules`);
  }
  if (new Set(rules.map(({ id }) => id)).size < rules.length) {
    throw invalid('RuleId must be unique. Found same ID for more than one rule');
  }
  return encodeLifecycle(rules);
}

function refuseExtension(parent: XmlElement | undefined, name: string): void {
  if (parent?.names.includes(name) === true) throw malformedXml(`${name} needs the dialect minio`);
}

function readRule(rule: XmlElement, { defaultDays, isMinio = false }: Reading): LifecycleRule {
  if (!isMinio) {
    refuseExtension(rule, 'DelMarkerExpiration');
    refuseExtension(one(rule, 'Expiration'), 'ExpiredObjectAllVersions');
    refuseExtension(one(rule, 'NoncurrentVersionExpiration'), 'MaxNoncurrentVersions');
  }
  const id = rule.text('ID') ?? '';
  if (id.length > maxIdLength) throw invalid('ID length should not exceed allowed limit of 255');
  const status = rule.choice('Status', ['Enabled', 'Disabled']);
  const filter = readFilter(rule, isMinio);
  const expiration = readExpiration(one(rule, 'Expiration'));
  const noncurrentExpiration = (isMinio ? readMinioNoncurrent : readNoncurrent)(
    one(rule, 'NoncurrentVersionExpiration'),
  );
  const deletedKey = one(rule, 'DelMarkerExpiration');
  const deletedKeyDays =
    deletedKey && positive(deletedKey.requiredText('Days'), "'Days' for DelMarkerExpiration action");
  const abort = one(rule, 'AbortIncompleteMultipartUpload');
  const abortDays =
    abort === undefined
      ? undefined
      : positive(
          abort.requiredText('DaysAfterInitiation'),
          "'DaysAfterInitiation' for AbortIncompleteMultipartUpload action",
        );
  // MinIO doesn't compare transitions with expirations.
  const transitions = checkedSteps(
    rule.all('Transition').map((step) => readTransition(step, defaultDays)),
    { expiration: isMinio ? undefined : expiration, kind: '' },
  );
  const noncurrentTransitions = checkedSteps(
    rule.all('NoncurrentVersionTransition').map((step) => readNoncurrentTransition(step, isMinio)),
    { expiration: isMinio ? undefined : noncurrentExpiration, kind: 'NoncurrentVersion' },
  );
  const actions = given({
    expiration,
    noncurrentExpiration,
    abortDays,
    transitions,
    noncurrentTransitions,
    deletedKeyDays,
  });
  if (Object.keys(actions).length === 0) {
    throw new S3Error('InvalidRequest', 'At least one action needs to be specified in a rule');
  }
  const byTags = filter.tags !== undefined;
  const bySize = filter.largerThan !== undefined || filter.smallerThan !== undefined;
  if (abortDays !== undefined && (byTags || bySize)) {
    throw new S3Error(
      'InvalidRequest',
      'AbortIncompleteMultipartUpload cannot be specified with Tags or object sizes.',
    );
  }
  if (deletedKeyDays !== undefined && byTags)
    throw invalid('DelMarkerExpiration cannot be specified with Tags.');
  if (!isMinio && expiration !== undefined && 'deleteMarker' in expiration && (byTags || bySize)) {
    throw new S3Error(
      'InvalidRequest',
      'ExpiredObjectDeleteMarker cannot be specified with Tags or object sizes.',
    );
  }
  return {
    id: id === '' ? randomUUID() : id,
    enabled: status === 'Enabled',
    filter,
    ...actions,
    ...(isMinio && { isMinio }),
  };
}

/**
 * Reads a rule's filter, or the prefix that older clients put directly into the rule. S3 allows either one condition in
 * a filter or several in an `And`. If a filter has both, all conditions must hold, so that nothing is deleted that any
 * of them excludes. For MinIO, a rule needs no filter, and an empty tag or a size of 0 is no condition.
 */
function readFilter(rule: XmlElement, isMinio: boolean): LifecycleFilter {
  const filter = one(rule, 'Filter');
  const prefix = rule.text('Prefix');
  if (!isMinio && (filter === undefined) === (prefix === undefined))
    throw malformedXml('a rule needs either a Filter or a Prefix');
  if (filter === undefined) return { form: 'prefix', ...given({ prefix }) };
  const and = one(filter, 'And');
  const parts = and === undefined ? [filter] : [filter, and];
  if (parts.some((part) => part !== and && part.all('Tag').length > 1)) throw new S3Error('MalformedXML');
  const tags = parts
    .flatMap((part) => part.all('Tag'))
    .filter((tag) => !isMinio || (tag.text('Key') ?? '') + (tag.text('Value') ?? '') !== '')
    .map((tag) => readTag(tag, isMinio));
  if (new Set(tags.map(([key]) => key)).size < tags.length) {
    throw new S3Error('InvalidRequest', 'Duplicate Tag Keys are not allowed.');
  }
  const [largerThan, smallerThan] = ['ObjectSizeGreaterThan', 'ObjectSizeLessThan']
    .map((name) => bytesOf(parts, name))
    .map((bytes) => (isMinio && bytes === 0 ? undefined : bytes));
  if (!isMinio && largerThan !== undefined && smallerThan !== undefined && largerThan + 1 >= smallerThan) {
    throw new S3Error(
      'InvalidRequest',
      "'ObjectSizeGreaterThan' must be at least two bytes less than 'ObjectSizeLessThan'",
    );
  }
  const isAnd = and !== undefined || filter.names.length + (prefix === undefined ? 0 : 1) > 1;
  return {
    form: isAnd ? 'and' : 'filter',
    ...given({
      prefix: narrowest([rule, ...parts].flatMap((part) => part.text('Prefix') ?? [])),
      tags: tags.length === 0 ? undefined : tags,
      largerThan,
      smallerThan,
    }),
  };
}

function narrowest(prefixes: readonly string[]): string | undefined {
  const [longest] = prefixes.toSorted((a, b) => b.length - a.length);
  if (longest !== undefined && !prefixes.every((prefix) => longest.startsWith(prefix))) {
    throw new S3Error('MalformedXML');
  }
  return longest;
}

function readTag(tag: XmlElement, isMinio: boolean): [string, string] {
  const key = tag.requiredText('Key');
  const value = isMinio ? (tag.text('Value') ?? '') : tag.requiredText('Value');
  if (key === '' || Array.from(key).length > 128) throw invalid('The TagKey you have provided is invalid');
  if (Array.from(value).length > 256) throw invalid('The TagValue you have provided is invalid');
  return [key, value];
}

function bytesOf(parts: readonly XmlElement[], name: string): number | undefined {
  const [text, ...others] = parts.flatMap((part) => part.text(name) ?? []);
  if (text === undefined) return undefined;
  if (others.length > 0 || !/^\d{1,15}$/.test(text.trim()))
    throw malformedXml(`${name} must be one number of bytes`);
  return Number(text);
}

function readExpiration(expiration: XmlElement | undefined): Expiration | undefined {
  if (expiration === undefined) return undefined;
  const days = expiration.text('Days');
  const date = expiration.text('Date');
  const marker = expiration.text('ExpiredObjectDeleteMarker')?.trim().toLowerCase();
  if ([days, date, marker].filter((text) => text !== undefined).length !== 1) {
    throw malformedXml('Expiration needs exactly one of Days, Date and ExpiredObjectDeleteMarker');
  }
  const allVersions = expiration.names.includes('ExpiredObjectAllVersions')
    ? expiration.choice('ExpiredObjectAllVersions', ['true', 'false']) === 'true'
    : undefined;
  if (days !== undefined)
    return { days: positive(days, "'Days' for Expiration action"), ...given({ allVersions }) };
  if (allVersions !== undefined) throw invalid('ExpiredObjectAllVersions needs Days');
  if (date !== undefined) return { dateMs: midnight(date) };
  if (marker !== 'true' && marker !== 'false')
    throw malformedXml('ExpiredObjectDeleteMarker must be true or false');
  return { deleteMarker: marker === 'true' };
}

function readNoncurrent(expiration: XmlElement | undefined): NoncurrentExpiration | undefined {
  if (expiration === undefined) return undefined;
  const action = 'NoncurrentVersionExpiration action';
  const text = expiration.text('NoncurrentDays');
  if (text === undefined) throw malformedXml('NoncurrentVersionExpiration needs NoncurrentDays');
  const days = positive(text, `'NoncurrentDays' for ${action}`);
  return { days, ...readNewer(expiration, action) };
}

/** MinIO needs only one of the days and the number, and has an older name for the number. */
function readMinioNoncurrent(expiration: XmlElement | undefined): NoncurrentExpiration | undefined {
  if (expiration === undefined) return undefined;
  const count = (name: string): number => notNegative(expiration.text(name) ?? '0', `'${name}'`);
  const newer = count('MaxNoncurrentVersions') || count('NewerNoncurrentVersions');
  const text = expiration.text('NoncurrentDays');
  const days = text === undefined ? 0 : positive(text, "'NoncurrentDays'");
  if (days + newer === 0)
    throw invalid('NoncurrentVersionExpiration needs NoncurrentDays or NewerNoncurrentVersions');
  if (newer > maxNewerVersions.minio)
    throw invalid(`'NewerNoncurrentVersions' must be at most ${maxNewerVersions.minio}`);
  return newer === 0 ? { days } : { days, newer };
}

function readNewer(parent: XmlElement, action: string): { readonly newer?: number } {
  const text = parent.text('NewerNoncurrentVersions');
  if (text === undefined) return {};
  const newer = positive(text, `'NewerNoncurrentVersions' for ${action}`);
  if (newer > maxNewerVersions.s3) {
    throw invalid(`'NewerNoncurrentVersions' for ${action} must be at most ${maxNewerVersions.s3}`);
  }
  return { newer };
}

function readTransition(transition: XmlElement, defaultDays: number | undefined): Transition {
  const storageClass = transition.requiredText('StorageClass').trim();
  const date = transition.text('Date');
  if ((date ?? transition.text('Days')) === undefined && defaultDays !== undefined)
    return { storageClass, days: defaultDays };
  if (date === undefined)
    return {
      storageClass,
      days: notNegative(transition.requiredText('Days'), "'Days' in Transition action"),
    };
  if (transition.text('Days') !== undefined) throw malformedXml('a Transition has either Days or a Date');
  return { storageClass, dateMs: midnight(date) };
}

function readNoncurrentTransition(transition: XmlElement, isMinio: boolean): NoncurrentTransition {
  const action = 'NoncurrentVersionTransition action';
  return {
    storageClass: transition.requiredText('StorageClass').trim(),
    days:
      isMinio && !transition.names.includes('NoncurrentDays')
        ? 0
        : notNegative(transition.requiredText('NoncurrentDays'), `'NoncurrentDays' in ${action}`),
    ...readNewer(transition, action),
  };
}

/** Checks that a rule's transitions follow each other and come before its expiration. Returns undefined if it has none. */
function checkedSteps<Step extends Transition>(
  steps: readonly Step[],
  {
    expiration,
    kind,
  }: { readonly expiration: Expiration | undefined; readonly kind: '' | 'NoncurrentVersion' },
): readonly Step[] | undefined {
  if (steps.length === 0) return undefined;
  const end = expiration === undefined || 'deleteMarker' in expiration ? [] : [expiration];
  if (new Set([...steps, ...end].map((step) => 'days' in step)).size > 1) {
    throw new S3Error(
      'InvalidRequest',
      "Found mixed 'Date' and 'Days' based Expiration and Transition actions in a rule",
    );
  }
  if (new Set(steps.map(({ storageClass }) => storageClass)).size < steps.length) {
    throw new S3Error(
      'InvalidRequest',
      `'StorageClass' must be different for '${kind}Transition' actions in same 'Rule'`,
    );
  }
  const times = steps.map(timeOf);
  if (new Set(times).size < times.length)
    throw invalid(`The ${kind}Transition actions of a rule must have different times`);
  if (end.some((last) => times.some((time) => time >= timeOf(last))))
    throw invalid(`The ${kind}Expiration action must be later than each ${kind}Transition action`);
  return steps;
}

function timeOf(step: { readonly days: number } | { readonly dateMs: number }): number {
  return 'days' in step ? step.days : step.dateMs;
}

function one(parent: XmlElement, name: string): XmlElement | undefined {
  const [child, ...others] = parent.all(name);
  if (others.length > 0) throw new S3Error('MalformedXML');
  return child;
}

function integer(text: string): number {
  const trimmed = text.trim();
  if (!/^-?\d{1,9}$/.test(trimmed)) throw malformedXml(`'${trimmed.slice(0, 64)}' is no whole number`);
  return Number(trimmed);
}

function notNegative(text: string, what: string): number {
  const number = integer(text);
  if (number < 0) throw invalid(`${what} must be nonnegative`);
  return number;
}

function positive(text: string, what: string): number {
  const number = integer(text);
  if (number < 1) throw invalid(`${what} must be a positive integer`);
  return number;
}

function midnight(text: string): number {
  const trimmed = text.trim();
  const timeMs = iso8601.test(trimmed) ? parseDate(trimmed) : undefined;
  if (timeMs === undefined) throw malformedXml(`'${trimmed.slice(0, 64)}' is no date`);
  if (timeMs % dayMs !== 0) throw invalid("'Date' must be at midnight GMT");
  return timeMs;
}

function invalid(message: string): S3Error {
  return new S3Error('InvalidArgument', message);
}
