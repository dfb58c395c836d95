/** Gives users, groups or roles one bucket or folder, as an inline policy. */
import type { VNode } from 'preact';
import { useId } from 'preact/hooks';
import type { Session } from '../api/session.ts';
import { AccessChoices, BucketSuggestions, prefixPolicy } from '../policies/bucket_access.tsx';
import type { Change, Field } from './change_dialog.tsx';
import { callOn, inlineNames, type Entity, type Step } from './entities.ts';
import { picked, Picker } from './fields.tsx';

export function BucketFields({
  session,
  bucket = '',
}: {
  readonly session: Session;
  readonly bucket?: string | undefined;
}): VNode {
  const id = useId();
  return (
    <>
      <label>
        Bucket
        <input
          name="bucket"
          required
          list={id}
          defaultValue={bucket}
          autocomplete="off"
          autocapitalize="off"
        />
      </label>
      <BucketSuggestions session={session} id={id} />
      <label>
        Folder (prefix)
        <input name="prefix" placeholder="The whole bucket" autocomplete="off" autocapitalize="off" />
      </label>
      <fieldset>
        <legend>Rights there</legend>
        <AccessChoices />
      </fieldset>
    </>
  );
}

/** Returns the steps for `BucketFields`, and none if the form lacks them. */
export async function bucketSteps(
  session: Session,
  entities: readonly Entity[],
  field: Field,
): Promise<Step[]> {
  const [bucket, prefix, access] = [field('bucket').trim(), field('prefix'), field('access')];
  if (access === '') return [];
  const PolicyDocument = await prefixPolicy(session, { bucket, prefix, access });
  const stem = [access, ...(`${bucket}/${prefix}`.match(/[\w.-]+/g) ?? [])].join('-').slice(0, 120);
  return entities.map((entity) => ({
    words: `let ${entity.kind} ${entity.id} ${access} ${bucket}/${prefix}`,
    run: async () => {
      // IAM would replace a policy of the same name.
      const taken = new Set((await inlineNames(session, entity)).map((name) => name.toLowerCase()));
      let PolicyName = stem;
      for (let count = 2; taken.has(PolicyName.toLowerCase()); count++) PolicyName = `${stem}-${count}`;
      await callOn(session, { entity, action: 'Put*Policy', PolicyName, PolicyDocument });
    },
  }));
}

/** Without an `entity`, the person picks users and groups. */
export function giving(
  session: Session,
  { entity, bucket }: { readonly entity?: Entity; readonly bucket?: string },
): Change {
  return {
    title: `Give ${entity?.id ?? 'somebody'} a bucket`,
    verb: 'Give access',
    body: (
      <>
        {entity === undefined &&
          (['user', 'group'] as const).map((kind) => <Picker {...{ session, kind }} />)}
        <BucketFields {...{ session, bucket }} />
        <small>This adds an inline policy, and takes no right away.</small>
      </>
    ),
    steps: (field) => {
      const entities = entity === undefined ? picked(field, 'user', 'group') : [entity];
      if (entities.length === 0) throw new Error('Choose a user or a group.');
      return bucketSteps(session, entities, field);
    },
  };
}
