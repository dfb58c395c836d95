import type { VNode } from 'preact';
import type { RemoteTest } from '../../admin/remotes/api.ts';
import { RemoteForm } from '../remotes/remote_form.tsx';
import { listOrdinaryRemotes } from '../sites/calls.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { Card, Name } from '../ui/parts.tsx';
import { stepHref, Steps, type StepProps } from './steps.tsx';

/** Chooses or adds the remote to move in from. */
export function SourceStep({ session }: Pick<StepProps, 'session'>): VNode {
  const loaded = useLoaded(() => listOrdinaryRemotes(session), []);
  const onSaved = (name: string, { ok }: RemoteTest): void =>
    ok ? location.assign(stepHref('users', name)) : loaded.reload();
  return (
    <>
      <Steps current="Source" />
      <When loaded={loaded}>
        {(remotes) =>
          remotes.length > 0 && (
            <Card title="From a known store">
              {remotes.map(({ name, endpoint }) => (
                <div class="bar">
                  <p class="grow title">
                    <strong>{name}</strong>{' '}
                    <small>
                      <Name text={endpoint} />
                    </small>
                  </p>
                  <a class="button" href={stepHref('users', name)} aria-label={`Choose ${name}`}>
                    Choose
                  </a>
                </div>
              ))}
            </Card>
          )
        }
      </When>
      <Card
        title="From a new store"
        hint="The key must be able to read versions, tags, locks and settings. The address must lead to the source until you finish, so don't use a name that you will point at this store."
      >
        <RemoteForm session={session} onSaved={onSaved} />
      </Card>
    </>
  );
}
