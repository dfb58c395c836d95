import type { VNode } from 'preact';
import { CheckAccess } from '../policies/check_access.tsx';
import { useLoaded } from '../ui/hooks.ts';
import type { PageProps } from '../ui/pages.tsx';
import { Heading } from '../ui/parts.tsx';
import { listAll } from './entities.ts';

const maxSuggestions = 1000;

export function Check({ session, route }: PageProps): VNode {
  // The names are only suggestions, so the page works without them.
  const { value: users = [] } = useLoaded(() => listAll(session, 'user'), []);
  const user = route.parameters.get('user') ?? undefined;
  return (
    <>
      <Heading
        title="Check access"
        hint="Find out whether a request would be allowed, and why. The request is not made."
      />
      <section class="card">
        <CheckAccess
          key={user}
          {...{ session, user }}
          callers={users.slice(0, maxSuggestions).map(({ id }) => id)}
        />
      </section>
    </>
  );
}
