import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Cluster, ShardNode } from '../../admin/cluster/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { DestroyForm, Dialog, Form } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import { Facts, Name } from '../ui/parts.tsx';

export interface ChangeProps {
  readonly session: Session;
  /** Closes the dialog, and shows the sentence. */
  readonly onDone: (outcome: string) => void;
  readonly onClose: () => void;
}

type Props = ChangeProps & { readonly cluster: Cluster };
type Task = readonly [title: string, form: VNode];

export function NodeDialog({
  node,
  directory,
  ...props
}: Props & { readonly node: ShardNode; readonly directory: string | undefined }): VNode {
  const name = `Node ${node.id}`;
  const path = `/nodes/${node.id}`;
  const change = async (verb: string, body: object): Promise<void> => {
    await props.session.post(`${path}/${verb}`, body);
    props.onDone(`${name} is changed. Shards move by themselves where that is needed.`);
  };
  const locate = async (field: (name: string) => string): Promise<void> => {
    const changed = (['zone', 'rack'] as const).filter((level) => field(level) !== (node[level] ?? ''));
    if (changed.length === 0) props.onClose();
    else await change('locate', Object.fromEntries(changed.map((level) => [level, field(level)])));
  };
  const tasks: Task[] = [
    ...membershipTasks(props, { name, path, membership: node.membership, nodes: [node] }),
    ...(directory === undefined
      ? []
      : [removalTask(props, { node, path: directory.replace(/(?<=.)\/shards$/, '') })]),
    [
      'Change its share (weight)',
      <Form verb="Save" onSubmit={(field) => change('weight', { weight: Number(field('weight')) })}>
        <p>
          A node of weight 2 gets twice the shards of one of weight 1. It no longer follows the size of its
          disk then.
        </p>
        <label>
          Weight
          <input name="weight" type="number" step="any" required defaultValue={node.weight} />
        </label>
      </Form>,
    ],
    [
      'Set zone and rack',
      <Form verb="Save" onSubmit={locate}>
        <p>This holds for all nodes of the host. Zones and racks count once every node has one.</p>
        <PlaceFields place={node} />
      </Form>,
    ],
    [
      'Change its address',
      <Form
        verb="Save"
        onSubmit={(field) => change('replace', { host: field('host'), port: Number(field('port')) })}
      >
        <p>For a node that has moved to another machine. What it lacks there is rebuilt.</p>
        <label>
          Host
          <input name="host" required defaultValue={node.host} />
        </label>
        <label>
          Port
          <input name="port" type="number" required defaultValue={node.port} />
        </label>
      </Form>,
    ],
  ];
  return (
    <Tasks title={name} tasks={tasks} onClose={props.onClose}>
      <Facts
        rows={[
          ['Address', `${node.host}, port ${node.port}`],
          ['State', `${node.state}, ${node.membership}`],
          ['Shards', node.shards?.toLocaleString('en') ?? 'Unknown'],
        ]}
      />
    </Tasks>
  );
}

export function SetDialog({
  set,
  ...props
}: Props & { readonly set: NonNullable<Cluster['sets']>[number] }): VNode {
  const name = `Set ${set.id}`;
  const nodes = props.cluster.nodes.filter(({ id }) => set.nodes.includes(id));
  const tasks = membershipTasks(props, { name, path: `/sets/${set.id}`, membership: set.membership, nodes });
  return <Tasks title={name} tasks={tasks} onClose={props.onClose} />;
}

export function PlaceFields({ place }: { readonly place?: Pick<ShardNode, 'zone' | 'rack'> }): VNode {
  return (
    <>
      <label>
        Zone
        <input name="zone" defaultValue={place?.zone ?? ''} />
      </label>
      <label>
        Rack
        <input name="rack" defaultValue={place?.rack ?? ''} />
      </label>
    </>
  );
}

function Tasks(props: {
  readonly title: string;
  readonly tasks: readonly Task[];
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}): VNode {
  const [chosen, setChosen] = useState(0);
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      {props.children}
      <select
        aria-label="What to do"
        autofocus
        onChange={(event) => setChosen(event.currentTarget.selectedIndex)}
      >
        {props.tasks.map(([title]) => (
          <option>{title}</option>
        ))}
      </select>
      <div key={chosen}>{props.tasks[chosen]?.[1]}</div>
    </Dialog>
  );
}

/** Returns the forms that drain, activate and remove a node or a set. */
function membershipTasks(
  { session, cluster, onDone }: Props,
  subject: {
    readonly name: string;
    readonly path: string;
    readonly membership: string;
    readonly nodes: readonly ShardNode[];
  },
): Task[] {
  const { name, path, membership, nodes } = subject;
  const send = (verb: string, outcome: string) => async (): Promise<void> => {
    await (verb === 'remove' ? session.send(path, { method: 'DELETE' }) : session.post(`${path}/${verb}`));
    onDone(`${name} ${outcome}.`);
  };
  const amount = <Amount leaving={nodes} all={cluster.nodes} />;
  const drain: Task = [
    'Empty it (drain)',
    <Form verb="Drain" onSubmit={send('drain', 'is being drained')}>
      <p>
        Its shards move to other nodes while the store keeps serving. You can activate it again at any time.
      </p>
      {amount}
    </Form>,
  ];
  const activate: Task = [
    'Use it again (activate)',
    <Form verb="Activate" onSubmit={send('activate', 'is active')}>
      <p>It takes shards again, and is filled with its share. A drain or removal that is under way ends.</p>
    </Form>,
  ];
  const remove: Task = [
    'Remove it for good',
    <DestroyForm verb="Remove" name={name} onConfirmed={send('remove', 'is being emptied, and then removed')}>
      <p>
        It is emptied first, and removed when every object is whole elsewhere. Keep it running until it leaves
        the list.
      </p>
      {amount}
    </DestroyForm>,
  ];
  const first = ['active', 'incomplete'].includes(membership) ? drain : activate;
  return membership === 'removing' ? [first] : [first, remove];
}

/** Returns the form that does the work of `s3d disk remove`. */
function removalTask(
  { session, cluster, onDone }: Props,
  { node, path }: { readonly node: ShardNode; readonly path: string },
): Task {
  const remove = async (): Promise<void> => {
    await session.post('/disks/remove', { node: node.id, path });
    onDone(`The removal of ${path} has begun.`);
  };
  return [
    'Remove it and free its disk',
    <DestroyForm verb="Remove" name={`Node ${node.id}`} onConfirmed={remove}>
      <p>
        The shards and any database replica on <Name text={path} /> move to other disks. Then s3d closes the
        disk, and you can unmount it without a restart.
      </p>
      <Amount leaving={[node]} all={cluster.nodes} />
    </DestroyForm>,
  ];
}

/** Says how much moves, and how much room the others have. The server decides whether enough nodes are left. */
function Amount({ leaving, all }: Record<'leaving' | 'all', readonly ShardNode[]>): VNode {
  // The shards of one node stay in its erasure set.
  const set = leaving.length === 1 ? leaving[0]?.set : undefined;
  const others = all.filter(
    (node) =>
      node.membership === 'active' && !leaving.includes(node) && (set === undefined || node.set === set),
  );
  const sum = (nodes: readonly ShardNode[], field: 'used_bytes' | 'free_bytes' | 'shards'): number =>
    nodes.reduce((total, node) => total + (node[field] ?? 0), 0);
  const [bytes, room] = [sum(leaving, 'used_bytes'), sum(others, 'free_bytes')];
  const moves = leaving.some(({ used_bytes: used }) => used === null)
    ? 'The amount is unknown, because a node does not answer. Its shards are rebuilt from the others.'
    : `About ${readableBytes(bytes)} in ${counted(sum(leaving, 'shards'), 'shard')} will move.`;
  return (
    <p class={bytes > room ? 'notice bad' : 'notice quiet'}>
      {moves} At most {readableBytes(room)} are free on {counted(others.length, 'other node')}.
      {bytes > room && ' That is too little, so add a disk first.'}
    </p>
  );
}
