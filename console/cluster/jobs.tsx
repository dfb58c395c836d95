import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { StoreJobs } from '../../admin/history/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableSeconds } from '../../base/text/durations.ts';
import type { Session } from '../api/session.ts';
import { counted, readableTime } from '../ui/format.ts';
import { useAction, useJson } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Heading, Name, type Tone } from '../ui/parts.tsx';

type Job = StoreJobs['jobs'][number];

/** Title and purpose of each job. One that isn't here is shown by its name. */
const purposes: Readonly<Record<string, readonly [string, string]>> = {
  'access-log': ['Access logs', 'Writes the access logs of buckets that have them.'],
  compaction: ['Compaction', 'Gives the space of deleted shards back to the disk.'],
  'deleted-shards': [
    'Late deletions',
    'Deletes shards on nodes that were down when their object was deleted.',
  ],
  'file-check': ['Check of files', 'Looks after each start whether the files of all objects are there.'],
  gc: ['Garbage collection', 'Frees the space of deleted and replaced objects.'],
  'heal-scan': ['Search for missing shards', 'Checks that the nodes have all the shards of each object.'],
  archive: ['Archive', 'Copies each change of the metadata to the data disks.'],
  'key-rotation': ['Key rotation', 'Moves encrypted objects to a new master key.'],
  lifecycle: ['Lifecycle rules', 'Deletes and moves objects as the lifecycle rules of buckets say.'],
  undo: ['Undo', 'Brings back deleted and overwritten objects, on request.'],
  references: ['Check of copies', 'Checks that copies and the bytes that they share refer to each other.'],
  migration: ['Moving in', 'Copies buckets from another store, and verifies them.'],
  recode: ['Recoding', "Gives old objects the store's erasure code, on request."],
  'moved-shards': ['Old copies', 'Deletes the old copies of shards that were moved.'],
  notifications: ['Events', 'Delivers the events of buckets to their targets.'],
  'orphan-audit': [
    'Orphan audit',
    'Deletes content that belongs to no object, such as that of a broken upload.',
  ],
  rebalance: ['Rebalancing', 'Moves shards after nodes were added, drained or weighed anew.'],
  repair: ['Repair', 'Rebuilds missing and damaged shards.'],
  'repair-cleanup': ['Cleanup of repairs', 'Cancels the repair of objects that were deleted meanwhile.'],
  comparison: ['Comparison', 'Compares paired buckets with the other site.'],
  replication: ['Replication', 'Sends new versions to the destinations of replication rules.'],
  scrub: ['Scrubbing', 'Reads all stored data from time to time, to find damage early.'],
  'site-exchange': [
    'Exchange with the second site',
    'Shares users, settings and the fence with a paired site.',
  ],
  spread: ['Spreading', 'Moves shards out of a host, rack or zone that has too many of one object.'],
  tiers: ['Tiers', 'Recalls tiers, and deletes garbage in them.'],
  'tier-check': ['Check of tiers', 'Checks that tiers hold their content.'],
  usage: ['Bucket sizes', 'Adds up how much each bucket stores.'],
};

/** States in the order of their weight: the first that any place has stands for the job. */
const states: readonly (readonly [Job['state'], string, Tone])[] = [
  ['failing', 'Failing', 'bad'],
  ['running', 'Running', 'good'],
  ['paused', 'Paused', 'warn'],
  ['idle', 'Idle', 'quiet'],
  ['standby', 'On another gateway', 'quiet'],
];

/** The background jobs of all gateways and shard nodes. */
export function Jobs({ session }: PageProps): VNode {
  const loaded = useJson<StoreJobs>(session, '/gateways/jobs', 5000);
  return (
    <>
      <Heading
        title="Jobs"
        hint="Work that the store does in the background. A pause lasts until you resume the job."
      />
      <When loaded={loaded}>
        {({ jobs }) => (
          <ul class="card entries" aria-label="Jobs">
            {[...new Set(jobs.map(({ name }) => name))].map((name) => (
              <Entry
                key={name}
                session={session}
                name={name}
                places={jobs.filter((job) => job.name === name)}
                onChanged={loaded.reload}
              />
            ))}
          </ul>
        )}
      </When>
    </>
  );
}

function Entry(props: {
  readonly session: Session;
  readonly name: string;
  /** One for each gateway or node that runs its own. */
  readonly places: readonly Job[];
  readonly onChanged: () => void;
}): VNode {
  const { name, places } = props;
  const action = useAction();
  const [askedAt, setAskedAt] = useState<string>();
  const [title, purpose] = purposes[name] ?? [name, ''];
  const isPaused = places.some(({ paused }) => paused);
  const [only] = places;
  const order = (verb: 'pause' | 'resume' | 'run'): void =>
    action.run(async () => {
      await props.session.post(`/jobs/${encodeURIComponent(name)}/${verb}`);
      setAskedAt(verb === 'run' ? new Date().toLocaleTimeString() : undefined);
      props.onChanged();
    });
  return (
    <li aria-label={title}>
      <div>
        <h2>
          <Name text={title} /> <small>{name}</small>
        </h2>
        <p class="quiet">{purpose}</p>
      </div>
      {only !== undefined && places.length === 1 ? (
        <Figures job={only} />
      ) : (
        <details>
          <summary>
            <State places={places} /> on {counted(places.length, only?.scope === 'node' ? 'node' : 'gateway')}
          </summary>
          <div class="stack">
            {places.map((job) => (
              <Figures job={job} />
            ))}
          </div>
        </details>
      )}
      <div class="bar job-orders">
        {only?.pausable !== false && (
          <button
            type="button"
            aria-disabled={action.isBusy}
            onClick={() => order(isPaused ? 'resume' : 'pause')}
          >
            <Icon name={isPaused ? 'play' : 'pause'} />
            {isPaused ? 'Resume' : 'Pause'}
          </button>
        )}
        {!isPaused && (
          <button type="button" aria-disabled={action.isBusy} onClick={() => order('run')}>
            Run now
          </button>
        )}
        <small role="status">{askedAt !== undefined && `Asked to look for work at ${askedAt}.`}</small>
      </div>
      {isPaused && only?.pause_risk !== undefined && (
        <p class="notice warn">While this job is paused, {only.pause_risk}.</p>
      )}
      <Alert message={action.error} />
    </li>
  );
}

function State({ places }: { readonly places: readonly Job[] }): VNode {
  if (places.some(({ silent }) => silent)) return <Badge tone="warn">Not reporting</Badge>;
  const [state, title, tone = 'quiet'] =
    states.find(([one]) => places.some((job) => job.state === one)) ?? [];
  const isStopping = state === 'running' && places.some(({ paused }) => paused);
  return <Badge tone={isStopping ? 'warn' : tone}>{isStopping ? 'Pausing' : title}</Badge>;
}

function Figures({ job }: { readonly job: Job }): VNode {
  const amount = (count: number): string =>
    job.unit === 'bytes'
      ? readableBytes(count)
      : `${count.toLocaleString('en', { maximumFractionDigits: 1 })} ${job.unit}`;
  const figures = [
    job.progress !== null && `${Math.floor(job.progress * 100)}%`,
    job.left !== null && job.left > 0 && `${amount(job.left)} left`,
    job.eta_s !== null && `about ${readableSeconds(job.eta_s)} to go`,
    job.per_s !== null && `${amount(job.per_s)} a second`,
    job.done > 0 && `${amount(job.done)} done`,
  ];
  const origin = [
    job.node !== null && `Node ${job.node}`,
    job.state !== 'standby' && `${job.node === null ? 'On' : 'on'} ${job.gateway}`,
    job.last_run !== null && `last ran ${readableTime(job.last_run)}`,
    job.age_s > 0 && `as of ${readableSeconds(job.age_s)} ago`,
  ];
  return (
    <div>
      <p>
        <State places={[job]} /> {figures.filter(Boolean).join(', ')}
      </p>
      {job.progress !== null && <progress aria-label={`Progress of ${job.name}`} value={job.progress} />}
      <small>
        <Name text={origin.filter(Boolean).join(', ')} />
      </small>
      {job.late !== undefined && (
        <p class="notice warn">
          A pass takes {readableSeconds(job.late.pass_s)}, but should be done every{' '}
          {readableSeconds(job.late.interval_s)}; {job.late.remedy}.
        </p>
      )}
      {job.last_error !== null && (
        <p class={job.state === 'failing' ? 'bad' : 'quiet'}>
          Last error, {readableTime(job.last_error.time)}: <Name text={job.last_error.message} />
        </p>
      )}
    </div>
  );
}
