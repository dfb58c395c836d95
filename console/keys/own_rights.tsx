import type { VNode } from 'preact';
import type { HeldPolicy, OwnRights } from '../../admin/account/client_api.ts';
import type { Session } from '../api/session.ts';
import { PolicySummary } from '../policies/summary.tsx';
import { Code } from '../ui/code.tsx';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Card, Empty, Heading, Name } from '../ui/parts.tsx';

const limitTitles = {
  key: 'Limit of this key',
  boundary: 'Limit of your user (permissions boundary)',
  session: 'Limit of this session',
};

/** Says in plain words what the person's policies allow. */
export function MyRights({ session }: { readonly session: Session }): VNode {
  const loaded = useJson<OwnRights>(session, '/account/rights');
  return (
    <>
      <Heading title="My rights" hint="A bucket's own policy or ACL can allow or forbid more." />
      {session.person.admin && (
        <p class="notice quiet">
          You are an administrator: you also manage all people, keys and the cluster.
        </p>
      )}
      <When loaded={loaded}>
        {({ policies, limits }) => (
          <>
            {policies === undefined ? (
              <p class="notice quiet">
                This key has a policy of its own, so it doesn't show those of its user.
              </p>
            ) : policies.length === 0 ? (
              <Empty icon="policy" title="No policy gives you rights" hint="Ask an administrator for some." />
            ) : (
              <Policies title="Your policies" hint='"May not" wins over "May".' policies={policies} />
            )}
            {limits.map(({ kind, policies }) => (
              <Policies
                title={limitTitles[kind]}
                hint="This adds nothing. Of your user's rights, you keep those that it allows too."
                policies={policies}
              />
            ))}
          </>
        )}
      </When>
    </>
  );
}

function Policies(
  props: { readonly policies: readonly HeldPolicy[] } & Readonly<Record<'title' | 'hint', string>>,
): VNode {
  return (
    <Card title={props.title} hint={props.hint}>
      {props.policies.map((one) => (
        <div class="stack">
          <PolicySummary {...one} />
          <details class="key-details">
            <summary>
              From <Name text={one.source} />
            </summary>
            <Code
              label={`JSON of ${one.source}`}
              text={one.document ?? JSON.stringify(one.policy, undefined, 2)}
            />
          </details>
        </div>
      ))}
    </Card>
  );
}
