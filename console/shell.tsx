import type { VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Session } from './api/session.ts';
import { AttentionMark } from './cluster/attention.tsx';
import { rooms } from './rooms.tsx';
import { focusContent } from './ui/focus.ts';
import { useAction } from './ui/hooks.ts';
import { Icon, IconButton } from './ui/icon.tsx';
import { Alert, Name } from './ui/parts.tsx';
import { hrefOf, useRoute } from './ui/route.ts';
import { UploadPanel } from './uploads/panel.tsx';
import { UploadQueue } from './uploads/queue.ts';

/** Lays out the navigation, the current room and the uploads. */
export function Shell({ session }: { readonly session: Session }): VNode {
  const { person } = session;
  const [queue] = useState(() => new UploadQueue(session));
  const route = useRoute();
  const leaving = useAction();
  const allowed = rooms.filter(
    ({ needsAdmin, isAlsoFor }) => person.admin || needsAdmin !== true || isAlsoFor?.(person),
  );
  const room = allowed.find(({ id }) => id === route.room) ?? rooms[0];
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
      <nav class="rooms" aria-label="Main">
        {allowed.map(({ id, title, icon }) => (
          <a href={hrefOf(id)} aria-current={id === room.id}>
            <Icon name={icon} />
            {title}
            {id === 'cluster' && <AttentionMark session={session} />}
          </a>
        ))}
      </nav>
      <div class="person">
        <div class="grow">
          <p class="clip">
            <Name text={person.name} />
          </p>
          <small>{person.admin ? 'Administrator' : 'User'}</small>
        </div>
        <IconButton icon="exit" label="Sign out" onClick={() => leaving.run(() => session.signOut())} />
      </div>
      <div class="content">
        <main tabIndex={-1}>
          <Alert message={leaving.error} />
          <room.View session={session} queue={queue} route={{ ...route, room: room.id }} />
        </main>
        <UploadPanel queue={queue} />
      </div>
    </div>
  );
}
