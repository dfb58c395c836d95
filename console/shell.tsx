import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Session } from './api/session.ts';
import { AttentionMark } from './cluster/attention.tsx';
import { sections } from './sections.tsx';
import { focusContent } from './ui/focus.ts';
import { useAction } from './ui/hooks.ts';
import { Icon, IconButton } from './ui/icon.tsx';
import { Alert, Name } from './ui/parts.tsx';
import { hrefOf, useRoute } from './ui/route.ts';
import { UploadPanel } from './uploads/panel.tsx';
import { UploadQueue } from './uploads/queue.ts';

/** Lays out the navigation, the current section and the uploads. */
export function Shell({ session }: { readonly session: Session }): VNode {
  const { person } = session;
  const [queue] = useState(() => new UploadQueue(session));
  const route = useRoute();
  const leaving = useAction();
  const allowed = sections.filter(
    ({ needsAdmin, isAlsoFor }) => person.admin || needsAdmin !== true || isAlsoFor?.(person),
  );
  const section = allowed.find(({ id }) => id === route.section) ?? sections[0];
  useLayoutEffect(() => queue.start(), []);
  return (
    <div class="shell">
      <button type="button" class="skip" onClick={focusContent}>
        Skip to the content
      </button>
      <div class="brand">
        <img src="/console/icon.svg" alt="" />
        s3d
      </div>
      <nav class="main-sections" aria-label="Main">
        {allowed.map(({ id, title, icon }) => (
          <a href={hrefOf(id)} aria-current={id === section.id}>
            <Icon name={icon} />
            {title}
            {id === 'cluster' && <AttentionMark session={session} />}
          </a>
        ))}
      </nav>
      <div class="person">
        <div class="grow">
          <p class="clip">
            <Name text={person.display_name} />
          </p>
          <small>{person.admin ? 'Administrator' : 'User'}</small>
        </div>
        <IconButton icon="exit" label="Sign out" onClick={() => leaving.run(() => session.signOut())} />
      </div>
      <div class="content">
        <main tabIndex={-1}>
          <Alert message={leaving.error} />
          <section.View session={session} queue={queue} route={{ ...route, section: section.id }} />
        </main>
        <UploadPanel queue={queue} />
      </div>
    </div>
  );
}
