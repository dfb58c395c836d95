import {
  decodeLifecycle,
  type Expiration,
  type LifecycleFilter,
  type LifecycleRule,
} from '../../backend/lifecycle/rules.ts';
import { element, parent, root } from '../xml/write.ts';

/** Converts the stored text of the bucket's setting to a `<LifecycleConfiguration>`. */
export function lifecycleConfigurationXml(text: string): string {
  return root('LifecycleConfiguration', ...decodeLifecycle(text).map(ruleElement));
}

function ruleElement(rule: LifecycleRule): string {
  const { noncurrentExpiration: noncurrent, abortDays } = rule;
  return parent(
    'Rule',
    element('ID', rule.id),
    filterElement(rule.filter),
    element('Status', rule.enabled ? 'Enabled' : 'Disabled'),
    ...(rule.transitions ?? []).map((step) =>
      parent('Transition', timeElement(step), element('StorageClass', step.alias ?? step.storageClass)),
    ),
    ...(rule.noncurrentTransitions ?? []).map(({ days, newer, storageClass, alias }) =>
      parent(
        'NoncurrentVersionTransition',
        element('NoncurrentDays', days),
        element('NewerNoncurrentVersions', newer),
        element('StorageClass', alias ?? storageClass),
      ),
    ),
    rule.expiration === undefined ? '' : parent('Expiration', timeElement(rule.expiration)),
    rule.deletedKeyDays === undefined
      ? ''
      : parent('DelMarkerExpiration', element('Days', rule.deletedKeyDays)),
    noncurrent === undefined
      ? ''
      : parent(
          'NoncurrentVersionExpiration',
          element('NoncurrentDays', noncurrent.days === 0 ? undefined : noncurrent.days),
          element('NewerNoncurrentVersions', noncurrent.newer),
        ),
    abortDays === undefined
      ? ''
      : parent('AbortIncompleteMultipartUpload', element('DaysAfterInitiation', abortDays)),
  );
}

function filterElement(filter: LifecycleFilter): string {
  const prefix = element('Prefix', filter.prefix);
  if (filter.form === 'prefix') return prefix;
  const conditions = [
    prefix,
    ...(filter.tags ?? []).map(([key, value]) => parent('Tag', element('Key', key), element('Value', value))),
    element('ObjectSizeGreaterThan', filter.largerThan),
    element('ObjectSizeLessThan', filter.smallerThan),
  ];
  return parent('Filter', filter.form === 'and' ? parent('And', ...conditions) : conditions.join(''));
}

function timeElement(expiration: Expiration): string {
  if ('days' in expiration)
    return element('Days', expiration.days) + element('ExpiredObjectAllVersions', expiration.allVersions);
  if ('dateMs' in expiration) return element('Date', new Date(expiration.dateMs).toISOString());
  return element('ExpiredObjectDeleteMarker', expiration.deleteMarker);
}
