import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { reachableBuckets } from '../buckets/summary.ts';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { Alert } from '../ui/parts.tsx';
import { Choice, Either, inside, Text, type At } from './fields.tsx';
import { policy } from './policy.tsx';
import { formatPolicy, parsePolicy, patternOf } from './public_rules.ts';
import { xmlSetting, type Target } from './setting.tsx';
import { element, find, textAt } from '../api/xml.ts';

export const logging = xmlSetting({
  title: 'Access log',
  hint: 'Writes a record of each request to this bucket into a bucket of the same account.',
  rights: ['s3:GetBucketLogging', 's3:PutBucketLogging'],
  subresource: 'logging',
  root: 'BucketLoggingStatus',
  removal: 'PUT',
  summary: ({ children: [on] }) =>
    on === undefined ? 'Off' : `Written to ${textAt(on, 'TargetBucket')}/${textAt(on, 'TargetPrefix')}`,
  Fields: (at) => {
    const fresh = element('LoggingEnabled', [
      element('TargetBucket'),
      element('TargetPrefix', `logs/${at.target.bucket}/`),
    ]);
    return (
      <>
        <Either
          at={at}
          label="State"
          options={[
            [undefined, 'Off'],
            [fresh, 'On'],
          ]}
        />
        {find(at.value, fresh.name) !== undefined && (
          <Destination at={inside(at, fresh.name)} source={at.target} />
        )}
      </>
    );
  },
});

function Destination({ at, source }: { readonly at: At; readonly source: Target }): VNode {
  // The buckets are only suggestions, so a failure to list them isn't shown.
  const { value: reachable } = useLoaded((signal) => reachableBuckets(source.session, signal), []);
  const format = inside(at, 'TargetObjectKeyFormat');
  const place = { bucket: textAt(at.value, 'TargetBucket'), prefix: textAt(at.value, 'TargetPrefix') };
  const action = useAction();
  const [allowed, setAllowed] = useState('');
  const allow = async (): Promise<void> => {
    await allowDelivery(source, place);
    setAllowed(JSON.stringify(place));
  };
  return (
    <>
      <div class="pair">
        <Text
          at={at}
          path="TargetBucket"
          label="Bucket for the log"
          isRequired
          suggestions={reachable?.buckets.map(({ name }) => name)}
        />
        <Text at={at} path="TargetPrefix" label="Below (prefix)" keepsEmpty />
      </div>
      {reachable?.buckets.some((one) => one.name === place.bucket && one.public) === true && (
        <p class="notice warn">
          That bucket is public. Strangers may be able to read the log, with its names and addresses.
        </p>
      )}
      <p class="quiet">
        That bucket must let the log service write there. This button adds a statement to its policy at once.
      </p>
      <div class="bar">
        <button
          type="button"
          aria-disabled={action.isBusy}
          onClick={() => action.isBusy || action.run(allow)}
        >
          Let the log service write there
        </button>
        <span class="good" aria-live="polite">
          {allowed === JSON.stringify(place) && 'Allowed.'}
        </span>
      </div>
      <Alert message={action.error} />
      <Either
        at={format}
        label="Names of the log files"
        options={[
          [undefined, 'Default: in one folder'],
          [element('SimplePrefix'), 'In one folder'],
          [
            element('PartitionedPrefix', [element('PartitionDateSource', 'EventTime')]),
            'In a folder for each day',
          ],
        ]}
      />
      {find(format.value, 'PartitionedPrefix') !== undefined && (
        <Choice
          at={format}
          path="PartitionedPrefix/PartitionDateSource"
          label="By the day of"
          options={[
            ['EventTime', 'The request'],
            ['DeliveryTime', 'Writing the file'],
          ]}
        />
      )}
    </>
  );
}

/** Adds the statement that lets the log of one bucket into a place, unless the policy has it. */
async function allowDelivery(
  source: Target,
  { bucket, prefix }: { readonly bucket: string; readonly prefix: string },
): Promise<void> {
  if (bucket === '') throw new Error('Name the bucket for the log first.');
  const target = { ...source, bucket };
  const { head, statements } = parsePolicy(await policy.load(target));
  const statement = {
    Effect: 'Allow',
    Principal: { Service: 'logging.s3.amazonaws.com' },
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::${bucket}/${patternOf(prefix)}`,
    Condition: { ArnEquals: { 'aws:SourceArn': `arn:aws:s3:::${source.bucket}` } },
  };
  if (statements.some((other) => JSON.stringify(other) === JSON.stringify(statement))) return;
  await policy.save(target, formatPolicy({ head, statements: [...statements, statement] }));
}
