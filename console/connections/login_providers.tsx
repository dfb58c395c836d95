import type { VNode } from 'preact';
import type { Session } from '../api/session.ts';
import { ConnectionList } from './connection_list.tsx';
import { providers } from './fields.ts';

export function LoginProviders({ session }: { readonly session: Session }): VNode {
  return (
    <ConnectionList
      session={session}
      title="Login providers"
      variants={providers}
      emptyHint="Let people sign in with the account that they have at your company."
      loss="Its people can't sign in any more, and their sessions and keys stop working. That includes you, if you came through it. A new provider of the same name makes them work again."
    />
  );
}
