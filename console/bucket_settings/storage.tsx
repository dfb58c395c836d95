/** Encryption, tags and the quota. */
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { counted } from '../ui/format.ts';
import { Flag, inside, Tags, Text } from './fields.tsx';
import { Checkbox, Input, Select } from './inputs.tsx';
import { xmlSetting, type Setting, type Target } from './setting.tsx';
import { childrenOf, element, find, textAt, withAt } from '../api/xml.ts';

const byDefault = 'Rule/ApplyServerSideEncryptionByDefault';
const blockedType = 'Rule/BlockedEncryptionTypes/EncryptionType';
const algorithms = new Map([
  ['', 'No default'],
  ['AES256', "With the store's key (SSE-S3)"],
  ['aws:kms', 'With a named key (SSE-KMS)'],
]);

export const encryption = xmlSetting({
  title: 'Encryption',
  hint: "Encrypts new objects on the disks. Existing objects stay as they are. If the store encrypts everything, it can't be turned off here.",
  rights: ['s3:GetEncryptionConfiguration', 's3:PutEncryptionConfiguration'],
  subresource: 'encryption',
  root: 'ServerSideEncryptionConfiguration',
  absent: 'ServerSideEncryptionConfigurationNotFoundError',
  removal: 'DELETE',
  // Without it, a stored default would stay when the form has only a block.
  headers: { 'x-amz-s3d-replace': 'true' },
  summary: (root) =>
    `${algorithms.get(textAt(root, `${byDefault}/SSEAlgorithm`)) ?? ''} ${textAt(root, `${byDefault}/KMSMasterKeyID`)}`.trim() +
    (textAt(root, blockedType) === 'SSE-C' ? '; SSE-C is blocked' : ''),
  Fields: (at) => {
    const algorithm = textAt(at.value, `${byDefault}/SSEAlgorithm`);
    const isBlocked = textAt(at.value, blockedType) === 'SSE-C';
    // A rule can't be empty, so it says NONE.
    const block = (isOn: boolean): void =>
      at.onInput(withAt(at.value, blockedType, element('EncryptionType', isOn ? 'SSE-C' : 'NONE')));
    const choose = (next: string): void => {
      if (next === '')
        at.onInput(isBlocked ? withAt(at.value, byDefault, undefined) : element(at.value.name));
      else
        at.onInput(
          withAt(
            at.value,
            byDefault,
            element('ApplyServerSideEncryptionByDefault', [element('SSEAlgorithm', next)]),
          ),
        );
    };
    return (
      <>
        <Select label="Encrypt new objects" options={[...algorithms]} value={algorithm} onInput={choose} />
        {algorithm === 'aws:kms' && (
          <>
            <Text
              at={at}
              path={`${byDefault}/KMSMasterKeyID`}
              label="Key ID"
              placeholder="The default key"
              hint="Uploads fail if the store has no key with this ID."
            />
            <Flag at={at} path="Rule/BucketKeyEnabled">
              Tell clients that a bucket key is used
            </Flag>
          </>
        )}
        <Checkbox isChecked={isBlocked} onInput={block}>
          Refuse uploads with a key of the client (SSE-C)
        </Checkbox>
      </>
    );
  },
});

export const tags = xmlSetting({
  title: 'Tags',
  hint: 'Up to 50 labels of the bucket, such as its team or purpose. Objects have tags of their own.',
  rights: ['s3:GetBucketTagging', 's3:PutBucketTagging'],
  subresource: 'tagging',
  root: 'Tagging',
  absent: 'NoSuchTagSet',
  removal: 'DELETE',
  summary: (root) =>
    childrenOf(find(root, 'TagSet'), 'Tag')
      .map((tag) => `${textAt(tag, 'Key')}=${textAt(tag, 'Value')}`)
      .join(', ') || 'None',
  Fields: (at) => <Tags at={inside(at, 'TagSet')} />,
});

/** A limit is text while it is mistyped. The gateway then refuses it. */
type Limits = Partial<Record<LimitName, number | string | null | undefined>> & {
  readonly count_uploads?: boolean | undefined;
};
type LimitName = 'max_bytes' | 'max_objects';

const quotaUrl = ({ bucket }: Target): string => `/buckets/${encodeURIComponent(bucket)}/quota`;
const formatLimits = (limits: Limits): string =>
  JSON.stringify(limits, (_, value: unknown) => value ?? undefined, 2);

function parseLimits(text: string): Limits {
  const limits: unknown = JSON.parse(text);
  if (typeof limits !== 'object' || limits === null || Array.isArray(limits))
    throw new Error('A quota is a JSON object.');
  return limits;
}

export const quota: Setting = {
  title: 'Quota',
  hint: 'Refuses uploads beyond a limit, and deletes nothing. Old versions count too.',
  rights: ["an administrator's rights", "an administrator's rights"],
  format: 'JSON',
  blank: '{}',
  isRemovable: true,
  async load(target) {
    const { max_bytes, max_objects, count_uploads } = await target.session.json<Limits>(quotaUrl(target));
    return formatLimits({
      max_bytes,
      max_objects,
      count_uploads: max_bytes === null ? undefined : count_uploads,
    });
  },
  save: (target, body) =>
    target.session.send(
      quotaUrl(target),
      formatLimits({ ...parseLimits(body), count_uploads: undefined }) === '{}'
        ? { method: 'DELETE' }
        : { method: 'PUT', body },
    ),
  summary(text) {
    const { max_bytes: bytes, max_objects: objects } = parseLimits(text);
    const limits = [
      ...(typeof bytes === 'number' ? [readableBytes(bytes)] : []),
      ...(typeof objects === 'number' ? [counted(objects, 'object')] : []),
    ];
    return limits.length === 0 ? 'No limit' : `At most ${limits.join(' and ')}`;
  },
  form({ value, onInput }) {
    const limits = parseLimits(value);
    // A new limit of the size counts uploads, unless the box is cleared.
    const hasSize = (limits.max_bytes ?? undefined) !== undefined;
    const countsUploads = limits.count_uploads ?? !hasSize;
    const change = (changed: Limits): void => {
      const next = { ...limits, ...changed };
      // A cleared box stays cleared while the size is typed again.
      const isChecked = changed.count_uploads ?? countsUploads;
      const isMoot = isChecked && (next.max_bytes ?? undefined) === undefined;
      onInput(formatLimits({ ...next, count_uploads: isMoot ? undefined : isChecked }));
    };
    const field = (name: LimitName): { value: string; onInput: (text: string) => void } => ({
      value: String(limits[name] ?? ''),
      onInput: (text) => change({ [name]: /^\d{1,15}$/.test(text) ? Number(text) : text || undefined }),
    });
    return (
      <>
        <Input
          label="Largest size"
          kind="bytes"
          placeholder="No limit"
          hint="Such as 500 MiB or 2 TB."
          {...field('max_bytes')}
        />
        {hasSize && (
          <Checkbox isChecked={countsUploads} onInput={(isChecked) => change({ count_uploads: isChecked })}>
            Count the parts of unfinished uploads
          </Checkbox>
        )}
        <Input label="Most objects" kind="number" placeholder="No limit" {...field('max_objects')} />
      </>
    );
  },
};
