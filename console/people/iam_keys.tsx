import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { textOf } from '../api/http.ts';
import { iamList } from '../api/iam.ts';
import { Code } from '../ui/code.tsx';
import { IconButton } from '../ui/icon.tsx';
import { Badge } from '../ui/parts.tsx';
import { Lines, LoadedCard } from './cards.tsx';
import { Offer, type Change } from './change_dialog.tsx';
import type { Subject } from './detail.tsx';
import { callOn, fieldOf } from './entities.ts';

/** The keys of a user, for a person who has rights in IAM but may not use the admin API. */
export function IamKeys({ session, entity }: Subject): VNode {
  const [made, setMade] = useState<Document>();
  const creation: Change = {
    title: `New key for ${entity.id}`,
    verb: 'Create',
    body: <p>The key has all rights of the user, and doesn't expire.</p>,
    steps: () => [
      {
        words: 'create',
        run: async () => setMade(await callOn(session, { entity, action: 'CreateAccessKey' })),
      },
    ],
  };
  const changing = (AccessKeyId: string, verb: 'Enable' | 'Disable' | 'Delete'): Change => {
    const fields =
      verb === 'Delete'
        ? { action: 'DeleteAccessKey' }
        : { action: 'UpdateAccessKey', Status: verb === 'Enable' ? 'Active' : 'Inactive' };
    return {
      title: `${verb} ${AccessKeyId}`,
      verb,
      ...(verb === 'Delete' && { confirmation: AccessKeyId }),
      body: (
        <p>
          Programs that use this key {verb === 'Enable' ? 'work again' : 'stop working'} within five seconds.
        </p>
      ),
      affects: () => [entity],
      steps: () => [{ words: verb, run: () => callOn(session, { entity, AccessKeyId, ...fields }) }],
    };
  };
  return (
    <LoadedCard
      session={session}
      title="Access keys"
      needs="iam:ListAccessKeys"
      isWide
      load={() =>
        iamList(session, {
          action: 'ListAccessKeys',
          fields: fieldOf(entity),
          selector: 'AccessKeyMetadata > member',
        })
      }
      actions={(_, ask) => <Offer ask={ask} label="New key" change={() => creation} />}
    >
      {(keys, ask) => (
        <>
          <Lines items={keys}>
            {(key) => {
              const [id, isActive] = [textOf(key, 'AccessKeyId'), textOf(key, 'Status') === 'Active'];
              const verb = isActive ? 'Disable' : 'Enable';
              return (
                <>
                  <code class="grow">{id}</code>
                  {!isActive && <Badge tone="quiet">Disabled</Badge>}
                  <IconButton
                    icon={isActive ? 'pause' : 'play'}
                    label={`${verb} ${id}`}
                    onClick={() => ask(changing(id, verb))}
                  />
                  <IconButton
                    icon="trash"
                    label={`Delete ${id}`}
                    onClick={() => ask(changing(id, 'Delete'))}
                  />
                </>
              );
            }}
          </Lines>
          {made && (
            <Code
              label={`Secret of ${textOf(made, 'AccessKeyId')}, shown only now`}
              text={textOf(made, 'SecretAccessKey')}
            />
          )}
        </>
      )}
    </LoadedCard>
  );
}
