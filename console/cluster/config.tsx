import type { VNode } from 'preact';
import { useId, useRef, useState } from 'preact/hooks';
import type { ConfigKey, ConfigValues, ShownConfig } from '../../admin/settings/api.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { saveFile } from '../ui/download.ts';
import { useAction, useLoaded } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Facts, Heading, Name } from '../ui/parts.tsx';
import { changesOf, exported, parseFile, textOf, valueOf } from './config_values.ts';

type Change = (values: ConfigValues) => Promise<void>;

/** Title and meaning of each key. One that isn't here is shown with the server's short description. */
const meanings: Readonly<Record<string, readonly [string, string]>> = {
  'archive.disks': [
    'Archive on the disks',
    'Keeps a copy of the metadata on the data disks, for the loss of all its replicas. Turning it off deletes that copy.',
  ],
  'cache.size': [
    'Size of the cache',
    'Memory in each gateway for objects that are read often, such as 512MiB. 0 turns it off.',
  ],
  'cache.ttl': ['Time in the cache', 'How long an object stays in the cache.'],
  'compaction.rate': [
    'Speed of compaction',
    'How fast each node may read to give back the space of deleted data. With "auto", it steps back for clients and repair.',
  ],
  'compression.algorithm': [
    'Compression',
    'How new objects are compressed. Stored objects stay as they are.',
  ],
  'gc.delay': [
    'Delay before space is freed',
    'How long deleted content stays on the disks. Running downloads and older backups of the metadata need it.',
  ],
  'gc.ratio': [
    'Threshold of compaction',
    'The share of a data file that must be deleted before the file is rewritten, from 0.05 to 1.',
  ],
  'integrity.verify_objects': [
    'Verify whole objects',
    'Checks each complete download against the checksum of its upload, at some cost in CPU time.',
  ],
  'logging.body_size': [
    'Logged part of a body',
    'How much of each request and answer the level "bodies" writes to the log.',
  ],
  'logging.requests': [
    'Request log',
    'How much the log says about each S3 request. "bodies" also logs the content of objects.',
  ],
  'logging.rules': [
    'Request log for some buckets',
    'Other levels, as JSON: [{"bucket": "photos", "prefix": "2026/", "level": "headers"}]',
  ],
  'metadata.move_after': [
    'Wait before a replica moves',
    'How long a disk must stay failed until its database replica moves.',
  ],
  'metadata.move_replicas': [
    'Move database replicas',
    'Whether another disk takes over the replica of a dead disk or host.',
  ],
  'metadata.replicas': [
    'Number of database replicas',
    'With 3 or 5, replicas are added up to that number. None is removed.',
  ],
  'objects.chunk_size': [
    'Size of a stripe',
    'How much of a new object is split into shards at a time. 0 is automatic.',
  ],
  'objects.max_object_size': [
    'Largest object',
    "Larger uploads are refused. With 0, only S3's own limit applies.",
  ],
  'repair.disk_rate': [
    'Repair on each disk',
    'How fast each node may read and write to rebuild and move shards, such as 100MiB/s. With "auto", it steps back for clients.',
  ],
  'repair.rate': [
    'Speed of repair',
    'How fast the whole cluster may read to rebuild and move shards, such as 50MiB/s. With "auto", only the limit of each disk applies.',
  ],
  'scrub.interval': ['Time between scrubs', 'How often each node reads all its data to find damage.'],
  'scrub.rate': [
    'Speed of scrubbing',
    'How fast each node may read for that. With "auto", it is fast enough to end in time, and faster without clients.',
  ],
};

/** The keys of the config that can change while the store runs. */
export function Config({ session }: PageProps): VNode {
  const loaded = useLoaded(async (signal) => {
    const [{ keys }, { settings }] = await Promise.all([
      session.json<{ keys: ConfigKey[] }>('/config/keys', { signal }),
      session.json<{ settings: ShownConfig }>('/config', { signal }),
    ]);
    return { keys, settings };
  }, []);
  const change: Change = async (values) => {
    await session.send('/config', { method: 'PUT', body: JSON.stringify(values) });
    loaded.reload();
  };
  return (
    <>
      <Heading title="Settings" hint="These change without a restart.">
        {loaded.value !== undefined && <Files settings={loaded.value.settings} change={change} />}
      </Heading>
      <When loaded={loaded}>
        {({ keys, settings }) => (
          <ul class="card entries" aria-label="Settings">
            {keys.map((about) => {
              const setting = settings[about.key];
              const isShown = setting !== undefined && (about.applies || setting.source === 'runtime');
              return isShown && <Setting key={about.key} about={about} setting={setting} change={change} />;
            })}
          </ul>
        )}
      </When>
    </>
  );
}

function Setting(props: {
  readonly about: ConfigKey;
  readonly setting: ShownConfig[string];
  readonly change: Change;
}): VNode {
  const { about, setting } = props;
  const id = useId();
  const form = useRef<HTMLFormElement>(null);
  const action = useAction();
  const [draft, setDraft] = useState<string>();
  const [outcome, setOutcome] = useState('');
  const [title, meaning] = meanings[about.key] ?? [about.key, about.description];
  const [byDefault, inFile] = [textOf(about.default), textOf(about.file_value)];
  const text = draft ?? textOf(setting.value);
  const choices = about.choices ?? (typeof about.default === 'boolean' ? ['true', 'false'] : undefined);
  const store = (value: () => unknown, done: string): void =>
    action.run(async () => {
      setOutcome('');
      // The buttons go away with the change.
      form.current?.querySelector<HTMLElement>('input, select')?.focus();
      await props.change({ [about.key]: value() });
      setDraft(undefined);
      setOutcome(done);
    });
  const field = {
    id,
    value: text,
    'aria-describedby': `${id}-about ${id}-state`,
    'aria-invalid': action.error !== undefined,
    onInput: ({ currentTarget }: { readonly currentTarget: { readonly value: string } }) => {
      setDraft(currentTarget.value);
      setOutcome('');
    },
  };
  const save = (event: Event): void => {
    event.preventDefault();
    if (draft !== undefined) store(() => valueOf(text, about.default), 'Saved.');
  };
  return (
    <li>
      <div>
        <label for={id}>{title}</label> <small>{about.key}</small>
        <p class="quiet" id={`${id}-about`}>
          {meaning}
        </p>
      </div>
      <form ref={form} aria-label={`Change ${about.key}`} onSubmit={save}>
        <div class="bar">
          {choices === undefined ? (
            <input {...field} required autocomplete="off" autocapitalize="off" spellcheck={false} />
          ) : (
            <select {...field}>
              {choices.map((choice) => (
                <option>{choice}</option>
              ))}
            </select>
          )}
          {draft !== undefined && (
            <button class="primary" aria-disabled={action.isBusy}>
              Save
            </button>
          )}
          {setting.source === 'runtime' && (
            <button type="button" onClick={() => store(() => null, 'Reset.')}>
              Reset
            </button>
          )}
        </div>
        <div id={`${id}-state`}>
          <Alert message={action.error?.replace(`${about.key}: `, '')} />
          <small>
            {setting.source === 'runtime' && <Badge tone="warn">Changed</Badge>}{' '}
            <span role="status">{outcome}</span>{' '}
            <Name text={`${inFile === byDefault ? '' : `Config file: ${inFile}. `}Default: ${byDefault}`} />
          </small>
        </div>
      </form>
    </li>
  );
}

/** Buttons that write the settings to a file, and read them from one. */
function Files({ settings, change }: { readonly settings: ShownConfig; readonly change: Change }): VNode {
  const picker = useRef<HTMLInputElement>(null);
  const [file, setFile] = useState<File>();
  return (
    <>
      <button type="button" onClick={() => saveFile('s3d-settings.json', exported(settings))}>
        <Icon name="download" />
        Export
      </button>
      <button type="button" onClick={() => picker.current?.click()}>
        <Icon name="upload" />
        Import
      </button>
      <input
        ref={picker}
        type="file"
        accept=".json"
        hidden
        onChange={({ currentTarget }) => {
          setFile(currentTarget.files?.[0]);
          currentTarget.value = '';
        }}
      />
      {file !== undefined && (
        <Import file={file} settings={settings} change={change} onClose={() => setFile(undefined)} />
      )}
    </>
  );
}

function Import(props: {
  readonly file: File;
  readonly settings: ShownConfig;
  readonly change: Change;
  readonly onClose: () => void;
}): VNode {
  const { value: values, error } = useLoaded(() => parseFile(props.file), [props.file]);
  const changes = changesOf(values ?? {}, props.settings);
  return (
    <Dialog title="Import settings" class="large" onClose={props.onClose}>
      <Alert message={error} />
      {values !== undefined && changes.length === 0 && (
        <p>The store already has the settings of this file.</p>
      )}
      {values !== undefined && changes.length > 0 && (
        <Form verb="Apply" onSubmit={() => props.change(values).then(props.onClose)}>
          <p>The file changes these settings. If one of them is refused, none changes.</p>
          <Facts rows={changes} />
        </Form>
      )}
    </Dialog>
  );
}
