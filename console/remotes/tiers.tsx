import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { DescribedTier } from '../../admin/tiers/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { Inputs } from '../connections/connection_dialog.tsx';
import type { Field } from '../connections/fields.ts';
import { listOrdinaryRemotes } from '../sites/calls.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { useJson, useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Alert, Badge, Card, Empty, Facts, Heading, type Tone } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';

const states: Readonly<Record<DescribedTier['state'], readonly [string, Tone]>> = {
  active: ['Active', 'good'],
  recalling: ['Coming back', 'warn'],
  recalled: ['Everything is back', 'quiet'],
};

const results: Readonly<Record<DescribedTier['check']['state'], string>> = {
  ok: 'Nothing is missing',
  damaged: 'Content is missing',
  unknown: 'Not known',
};

const orders = {
  Check: {
    method: 'POST',
    path: '/check',
    effect:
      'This store reads the end of each object in the tier, in the background. The provider may charge for that.',
  },
  Recall: {
    method: 'POST',
    path: '/recall',
    effect:
      'Nothing moves to this tier any more, and all its content comes back in the background. This store needs the space for it.',
  },
  Resume: {
    method: 'POST',
    path: '/resume',
    effect: 'The recall ends, and lifecycle rules move objects to this tier again.',
  },
  'Take over': {
    method: 'POST',
    path: '/take-over',
    effect:
      'This store will delete content in the tier that it does not need. If it is a copy for a drill, the original loses that content.',
  },
  Remove: {
    method: 'DELETE',
    path: '',
    effect: 'A tier can be removed once it is empty and no lifecycle rule names it.',
  },
} as const;

const fields: readonly Field[] = [
  {
    key: 'name',
    label: 'Name',
    example: 'COLD',
    hint: 'The storage class that lifecycle rules will name.',
    isRequired: true,
  },
  { key: 'bucket', label: 'Bucket at the remote', hint: 'It must exist.', isRequired: true },
  { key: 'prefix', label: 'Folder in that bucket', example: 'Optional' },
];

/** Lists, adds, recalls and removes tiers. */
export function Tiers({ session }: PageProps): VNode {
  const loaded = useJson<{ tiers: DescribedTier[] }>(session, '/tiers', 3000);
  const [dialog, show] = useState<VNode>();
  const close = (): void => {
    show(undefined);
    loaded.reload();
  };
  const orderButton = (verb: keyof typeof orders, { name }: DescribedTier): VNode => {
    const { method, path, effect } = orders[verb];
    const question = (
      <Dialog title={`${verb} ${name}?`} onClose={close}>
        <Form
          verb={verb}
          isDestructive={verb === 'Remove' || verb === 'Take over'}
          onSubmit={() => session.send(`/tiers/${name}${path}`, { method }).then(close)}
        >
          <p>{effect}</p>
        </Form>
      </Dialog>
    );
    return <button onClick={() => show(question)}>{verb}</button>;
  };
  const card = (tier: DescribedTier): VNode => {
    const [state, tone] = states[tier.state];
    const badge = <Badge tone={tier.problems.length > 0 ? 'warn' : tone}>{state}</Badge>;
    return (
      <Card key={tier.name} title={tier.name} actions={badge}>
        <Facts
          rows={[
            ['Place', `${tier.remote}/${tier.bucket}/${tier.prefix}`],
            ['Names in rules', [tier.name, ...(tier.aliases ?? [])].join(', ')],
            ['Holds', `${counted(tier.versions, 'version')} (${readableBytes(tier.bytes)})`],
            ['Space there', `${readableBytes(tier.remote_bytes)}, with what waits to be deleted`],
            ['Last check', `${results[tier.check.state]}${tier.check.running ? '; a check is running' : ''}`],
          ]}
        />
        <Alert message={tier.last_error ?? undefined} />
        {tier.problems.map((problem) => (
          <Alert message={problem} />
        ))}
        <div class="bar">
          {orderButton('Check', tier)}
          {orderButton(tier.state === 'active' ? 'Recall' : 'Resume', tier)}
          {!['own', 'unknown'].includes(tier.ownership) && orderButton('Take over', tier)}
          {orderButton('Remove', tier)}
        </div>
      </Card>
    );
  };
  return (
    <>
      <Heading
        title="Tiers"
        hint="Storage classes in a remote. Lifecycle rules move objects there, and clients read them as before."
      >
        <button class="primary" onClick={() => show(<NewTier session={session} onClose={close} />)}>
          Add tier
        </button>
      </Heading>
      <When loaded={loaded}>
        {({ tiers }) =>
          tiers.length === 0 ? (
            <Empty
              icon="disks"
              title="No tiers yet"
              hint="A tier frees the space of objects that are rarely read."
            />
          ) : (
            <div class="cards">{tiers.map(card)}</div>
          )
        }
      </When>
      {dialog}
    </>
  );
}

function NewTier({ session, onClose }: { readonly session: Session; readonly onClose: () => void }): VNode {
  const loaded = useLoaded(() => listOrdinaryRemotes(session), []);
  const add = async (field: (name: string) => string): Promise<void> => {
    await session.post('/tiers', {
      name: field('name').trim().toUpperCase(),
      remote: field('remote'),
      bucket: field('bucket').trim(),
      prefix: field('prefix'),
    });
    onClose();
  };
  return (
    <Dialog title="New tier" onClose={onClose}>
      <When loaded={loaded}>
        {(remotes) =>
          remotes.length === 0 ? (
            <p>
              First{' '}
              <a class="link" href={hrefOf('remotes')}>
                add a remote
              </a>
              .
            </p>
          ) : (
            <Form verb="Test and add" onSubmit={add}>
              <label>
                Remote
                <select name="remote">
                  {remotes.map(({ name }) => (
                    <option>{name}</option>
                  ))}
                </select>
              </label>
              <Inputs fields={fields} table={{}} prefix="" />
              <p class="notice warn">
                A tier is not a backup. It has the only copy of the content, and is of no use without this
                store's metadata.
              </p>
            </Form>
          )
        }
      </When>
    </Dialog>
  );
}
