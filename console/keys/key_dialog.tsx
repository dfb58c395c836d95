import type { VNode } from 'preact';
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { OwnKeys } from '../../admin/console/api.ts';
import { hasCode, isDenial } from '../api/http.ts';
import { s3 } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { LoadedPublicNotice } from '../buckets/marks.tsx';
import { readBucket } from '../buckets/summary.ts';
import { AccessChoices, BucketSuggestions, prefixPolicy } from '../policies/bucket_access.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Name } from '../ui/parts.tsx';
import type { Access } from './client_settings.ts';
import { ExpiryField, expiryOf } from './expiry_field.tsx';
import type { MadeKey, Terms } from './keeper.ts';
import { Secret } from './secret.tsx';

const steps = ['Bucket', 'Folder', 'Rights'];

interface KeyDialogProps {
  readonly session: Session;
  readonly bucket?: string | undefined;
  readonly prefix?: string | undefined;
  readonly onClose: () => void;
}

/**
 * Makes a key for one bucket or folder. An administrator's application gets a user of its own. Everybody else gets an own
 * key that is narrowed, and so do administrators of a provider, whose keys must end when they leave.
 */
export function KeyDialog(props: KeyDialogProps): VNode {
  const { session } = props;
  const { admin, arn } = session.person;
  const makesUser = admin && !arn.includes(':federated-user/');
  const own = useLoaded(async () => (makesUser ? undefined : session.json<OwnKeys>('/console/keys')), []);
  return (
    <Dialog title="Key for an application" class="large" onClose={props.onClose}>
      <When loaded={own}>
        {(keys) =>
          keys?.create_refusal === undefined ? (
            <Steps {...props} makesUser={makesUser} maxDays={keys?.max_days} />
          ) : (
            <p class="notice quiet">
              You can't make a key here: <Name text={keys.create_refusal} />.
            </p>
          )
        }
      </When>
    </Dialog>
  );
}

function Steps(
  props: KeyDialogProps & { readonly makesUser: boolean; readonly maxDays: number | undefined },
): VNode {
  const { session, makesUser } = props;
  const [step, setStep] = useState(0);
  const [bucket, setBucket] = useState(props.bucket ?? '');
  const [prefix, setPrefix] = useState(props.prefix ?? '');
  const [done, setDone] = useState<{ readonly made: MadeKey; readonly access: Access }>();
  const summary = useLoaded(
    async () => (bucket === '' ? undefined : readBucket(session, bucket)),
    [bucket],
  ).value;
  const places = makesUser ? [] : (summary?.places.map((place) => place.prefix) ?? []);
  const isForeign =
    places.length > 0 && !places.some((place) => prefix.startsWith(place) || place.startsWith(prefix));
  const listId = useId();
  const first = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => first.current?.focus(), [step]);
  if (done !== undefined)
    return <Secret session={session} made={done.made} place={{ bucket, prefix, access: done.access }} />;

  const policyOf = (place: Record<string, string>): Promise<string> =>
    prefixPolicy(session, { bucket, ...place });
  const takeBucket = async (field: (name: string) => string): Promise<void> => {
    const name = field('bucket').trim();
    await policyOf({ bucket: name });
    await s3(session, { bucket: name, query: { location: '' } }).catch((error: unknown) => {
      if (hasCode(error, 'NoSuchBucket')) throw new Error(`There is no bucket "${name}". Create it first.`);
      // A person who is limited to a folder may lack this right.
      if (!isDenial(error)) throw error;
    });
    setBucket(name);
    setStep(1);
  };
  const takePrefix = async (field: (name: string) => string): Promise<void> => {
    const text = field('prefix');
    await policyOf({ prefix: text });
    setPrefix(text === '' || text.endsWith('/') ? text : `${text}/`);
    setStep(2);
  };
  const create = async (field: (name: string) => string): Promise<void> => {
    const access = field('access') as Access;
    const terms = {
      description: field('name').trim(),
      expires: expiryOf(field) ?? undefined,
      document: await policyOf({ prefix, access }),
    };
    const made = await (makesUser ? addUser(session, terms) : session.post<MadeKey>('/console/keys', terms));
    setDone({ made, access });
  };
  const plain = { ref: first, autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const;
  return (
    <>
      <ol class="bar choices" aria-label="Steps">
        {steps.map((title, at) => (
          <li aria-current={at === step && 'step'}>
            <button class="plain" disabled={at >= step} onClick={() => setStep(at)}>
              {at + 1}. {title}
            </button>
          </li>
        ))}
      </ol>
      {step > 0 && <LoadedPublicNotice summary={summary} />}
      {step === 0 && (
        <Form verb="Next" onSubmit={takeBucket}>
          <label>
            Which bucket does the application use?
            <input {...plain} name="bucket" required list={listId} defaultValue={bucket} />
          </label>
          <BucketSuggestions session={session} id={listId} />
          <small>The key will work in no other bucket.</small>
        </Form>
      )}
      {step === 1 && (
        <Form verb="Next" onSubmit={takePrefix}>
          <label>
            Which folder (prefix) of {bucket}?
            <input
              {...plain}
              name="prefix"
              placeholder="The whole bucket"
              list={listId}
              defaultValue={prefix}
            />
          </label>
          <datalist id={listId}>
            {places.map((place) => (
              <option value={place} />
            ))}
          </datalist>
          <small>
            For example backups/laptop/. The folder need not exist yet. Leave it empty for the whole bucket.
          </small>
        </Form>
      )}
      {step === 2 && (
        <Form verb="Create key" onSubmit={create}>
          {isForeign && (
            <p class="notice warn">
              You seem to have no rights in <Name text={prefix} />, so the key won't work there. Your folders
              are <Name text={places.join(', ')} />.
            </p>
          )}
          <label>
            Name of the application
            <input {...plain} name="name" required maxLength={64} />
          </label>
          <fieldset>
            <legend class="grow">
              What may it do in <Name text={`${bucket}/${prefix}`} />?
            </legend>
            <AccessChoices />
          </fieldset>
          <ExpiryField maxDays={props.maxDays} />
          <small>
            {makesUser
              ? 'The application gets a user of this name, with hyphens for blanks. You find it under People.'
              : 'The key is listed under My keys. It can never do more than you can.'}
          </small>
        </Form>
      )}
    </>
  );
}

/** Makes a user with one key. */
async function addUser(session: Session, terms: Terms & { readonly description: string }): Promise<MadeKey> {
  const { description, expires, document } = terms;
  const { account_id: accountId, name: ownName } = session.person;
  const name = description.replaceAll(' ', '-');
  if (!/^[\w.@+=,-]+$/.test(name))
    throw new Error('Use only letters, digits, blanks and _.@+=,- in the name.');
  // A user of the config file may have a namesake, which would get what bucket policies grant to the name.
  if (name.toLowerCase() === ownName.toLowerCase())
    throw new Error('This is your own name. Choose another one.');
  const made = await session.post<MadeKey>('/users', { name, account_id: accountId, document });
  try {
    await session.post(`/keys/${made.access_key_id}/terms`, { description, expires });
  } catch (error) {
    // Nobody has seen the secret, and the name must be free for the next try.
    await session.send(`/users/${encodeURIComponent(`${accountId}:${name}`)}`, { method: 'DELETE' });
    throw error;
  }
  return { ...made, expires };
}
