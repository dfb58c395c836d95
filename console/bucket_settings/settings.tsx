import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { textOf } from '../api/http.ts';
import { s3Xml } from '../api/s3.ts';
import { BucketHeader } from '../buckets/frame.tsx';
import { publicParts, readBucket } from '../buckets/summary.ts';
import { useLoaded } from '../ui/hooks.ts';
import { Icon, type IconName } from '../ui/icon.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';
import { acl, ownership, publicAccessBlock } from './acl.tsx';
import { Editor } from './editor.tsx';
import { events } from './events.tsx';
import { lifecycle } from './lifecycle.tsx';
import { logging } from './logging.tsx';
import { policy, publicRules } from './policy.tsx';
import { replication } from './replication.tsx';
import type { Setting, Target } from './setting.tsx';
import { encryption, quota, tags } from './storage.tsx';
import { objectLock, versioning } from './versions.tsx';
import { cors, website } from './web.tsx';
import { WhoHasAccess } from './who_has_access.tsx';

interface Section {
  readonly id: string;
  readonly title: string;
  readonly icon: IconName;
  readonly needsAdmin?: true;
  /** Returns the section's line in the overview. */
  readonly state: (target: Target) => Promise<string>;
  readonly View: (target: Target) => VNode;
}

function editors(...settings: readonly Setting[]): Section['View'] {
  return (target) => (
    <>
      {settings.map((setting) => (
        <Editor target={target} setting={setting} />
      ))}
    </>
  );
}

function sectionOf(setting: Setting): Pick<Section, 'title' | 'state' | 'View'> {
  return {
    title: setting.title,
    state: async (target) => setting.summary(await setting.load(target)),
    View: editors(setting),
  };
}

async function publicState({ session, bucket }: Target): Promise<string> {
  const status = await s3Xml(session, { bucket, query: { policyStatus: '' } });
  return textOf(status, 'IsPublic') === 'true'
    ? `Public: ${publicParts(await readBucket(session, bucket))}`
    : 'The bucket is private';
}

const sections: readonly Section[] = [
  { id: 'versioning', icon: 'history', ...sectionOf(versioning) },
  { id: 'lifecycle', icon: 'trash', ...sectionOf(lifecycle) },
  { id: 'lock', icon: 'lock', ...sectionOf(objectLock) },
  { id: 'replication', icon: 'copy', ...sectionOf(replication) },
  {
    id: 'public',
    icon: 'globe',
    title: 'Public access',
    state: publicState,
    View: editors(publicRules, publicAccessBlock, ownership, acl),
  },
  { id: 'policy', icon: 'policy', ...sectionOf(policy) },
  {
    id: 'access',
    icon: 'people',
    title: 'Who has access',
    needsAdmin: true,
    state: () => Promise.resolve('Users, and the policies that let them in'),
    View: WhoHasAccess,
  },
  { id: 'encryption', icon: 'key', ...sectionOf(encryption) },
  { id: 'quota', icon: 'disks', needsAdmin: true, ...sectionOf(quota) },
  { id: 'tags', icon: 'edit', ...sectionOf(tags) },
  { id: 'events', icon: 'activity', ...sectionOf(events) },
  { id: 'logging', icon: 'file', ...sectionOf(logging) },
  { id: 'website', icon: 'globe', ...sectionOf(website) },
  { id: 'cors', icon: 'share', ...sectionOf(cors) },
];

/** Shows the overview of a bucket's settings, or the section that the address names. */
export function BucketSettings({ session, route: { parameters } }: PageProps): VNode {
  const bucket = parameters.get('bucket') ?? '';
  const offered = sections.filter(({ needsAdmin }) => needsAdmin !== true || session.person.admin);
  const section = offered.find(({ id }) => id === parameters.get('section'));
  const page = useRef<HTMLDivElement>(null);
  const previous = useRef(section);
  // The link that was followed is gone, so the focus moves to the way back, or to the section that was left.
  useLayoutEffect(() => {
    if (previous.current !== section)
      page.current
        ?.querySelector<HTMLElement>(
          section === undefined ? `[data-section=${previous.current?.id ?? ''}]` : 'a',
        )
        ?.focus();
    previous.current = section;
  }, [section]);
  return (
    <>
      <BucketHeader session={session} bucket={bucket} page="settings" />
      <div ref={page} class="stack" key={`${bucket}/${section?.id ?? ''}`}>
        {section === undefined ? (
          <Overview sections={offered} target={{ session, bucket }} />
        ) : (
          <>
            <div>
              <a class="link" href={hrefOf('buckets/settings', { bucket })}>
                <span aria-hidden="true">‹ </span>All settings
              </a>
            </div>
            <section.View session={session} bucket={bucket} />
          </>
        )}
      </div>
    </>
  );
}

/** Shows a tile for each section that the person may see, and names the others. */
function Overview(props: { readonly sections: readonly Section[]; readonly target: Target }): VNode {
  const [denied, setDenied] = useState<readonly Section[]>([]);
  const hidden = props.sections.filter((section) => denied.includes(section));
  return (
    <>
      <ul class="sections" aria-label="Settings of the bucket">
        {props.sections.map((section) => (
          <Tile
            section={section}
            target={props.target}
            onDenied={() => setDenied((all) => [...all, section])}
          />
        ))}
      </ul>
      {hidden.length > 0 && (
        <p class="notice quiet">
          You may not see these settings: {hidden.map(({ title }) => title).join(', ')}. Ask an administrator
          if you need them.
        </p>
      )}
    </>
  );
}

function Tile(props: {
  readonly section: Section;
  readonly target: Target;
  readonly onDenied: () => void;
}): VNode | null {
  const { section, target } = props;
  const { value, error, isDenied } = useLoaded(() => section.state(target), []);
  useLayoutEffect(() => {
    if (isDenied) props.onDenied();
  }, [isDenied]);
  if (isDenied) return null;
  const line = value ?? error;
  return (
    <li>
      <a
        class="card"
        data-section={section.id}
        href={hrefOf('buckets/settings', { bucket: target.bucket, section: section.id })}
      >
        <Icon name={section.icon} />
        <div class="grow">
          <h2>{section.title}</h2>
          <p class={line === undefined ? 'loading quiet' : error === undefined ? 'quiet' : 'bad'}>
            <Name text={line ?? 'Loading…'} />
          </p>
        </div>
      </a>
    </li>
  );
}
