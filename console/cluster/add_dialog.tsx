import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Cluster, NodeList, ShardNode } from '../../admin/cluster/api.ts';
import { Code } from '../ui/code.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useAction, useJson } from '../ui/hooks.ts';
import { Alert, Name } from '../ui/parts.tsx';
import { stepsToAdd, type NewDisk } from './add_steps.ts';
import { OfferedDisks } from './disk_changes.tsx';
import { PlaceFields, type ChangeProps } from './manage_dialog.tsx';

type Answers = NewDisk & { readonly configFile: string };
type Props = ChangeProps & { readonly cluster: Cluster };

/** Adds a disk that its host offers. For any other, it shows what to do on its host, and waits for its shard node. */
export function AddDialog(props: Props): VNode {
  const [disk, setDisk] = useState<Answers>();
  return (
    <Dialog title="Add a disk" class="large" onClose={props.onClose}>
      {disk === undefined && <OfferedDisks {...props} />}
      {disk === undefined ? <Questions {...props} onAnswered={setDisk} /> : <Steps {...props} disk={disk} />}
    </Dialog>
  );
}

function Questions({ cluster, onAnswered }: Props & { readonly onAnswered: (disk: Answers) => void }): VNode {
  const members = cluster.nodes.filter(({ membership }) => membership !== 'removed');
  const hosts = [...new Set(members.map(({ host }) => host))];
  const [typed, setTyped] = useState(hosts.length === 1 ? (hosts[0] ?? '') : '');
  // On a host that runs already, s3d chooses the ID and the port.
  const isNewHost = !hosts.includes(typed.trim());
  const next = (field: 'id' | 'port'): number => Math.max(...cluster.nodes.map((node) => node[field])) + 1;
  const submit = async (field: (name: string) => string): Promise<void> => {
    const text = (name: string): string | undefined => field(name).trim() || undefined;
    const number = (name: string): number | undefined =>
      text(name) === undefined ? undefined : Number(field(name));
    const [id, host, port] = [Number(field('id')), field('host').trim(), Number(field('port'))];
    const other = members.find((node) => node.id === id || (node.host === host && node.port === port));
    if (isNewHost && other !== undefined)
      throw new Error(`Node ${other.id} has this ID or address already. Choose another.`);
    const neighbour = members.find((node) => node.host === host);
    const place = { zone: text('zone') ?? neighbour?.zone, rack: text('rack') ?? neighbour?.rack };
    onAnswered({
      id,
      host,
      port,
      path: field('path'),
      configFile: field('config'),
      weight: number('weight'),
      set: number('set'),
      ...place,
    });
  };
  return (
    <Form verb="Show the steps" onSubmit={submit}>
      <p>
        A disk is added by one command on its host, without a restart. You can add it from here if{' '}
        <code>[disks] offered</code> in the host's config lists its path.
      </p>
      <label>
        Host, an existing or a new one
        <input
          name="host"
          required
          autofocus
          list="known-hosts"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <datalist id="known-hosts">
          {hosts.map((host) => (
            <option value={host} />
          ))}
        </datalist>
      </label>
      <label>
        Mount point of the new disk
        <input name="path" required placeholder="/mnt/e" />
      </label>
      <label>
        Config file with which s3d is started
        <input
          name="config"
          required
          defaultValue={hosts.length === 1 ? 'config/server.toml' : 'cluster.toml'}
        />
      </label>
      <details>
        <summary>Weight and place</summary>
        <div class="tiles">
          {isNewHost && (
            <>
              <label>
                Node ID
                <input name="id" type="number" min={0} max={65_535} required defaultValue={next('id')} />
              </label>
              <label>
                Port
                <input name="port" type="number" min={1} max={65_535} required defaultValue={next('port')} />
              </label>
              <PlaceFields />
            </>
          )}
          <label>
            Weight
            <input name="weight" type="number" step="any" placeholder="By the disk's size" />
          </label>
          {cluster.sets !== undefined && (
            <label>
              Erasure set, for a spare
              <input name="set" type="number" min={0} />
            </label>
          )}
        </div>
      </details>
    </Form>
  );
}

function Steps({ session, cluster, disk }: Props & { readonly disk: Answers }): VNode {
  const hosts = cluster.nodes.filter(({ membership }) => membership !== 'removed').map(({ host }) => host);
  const steps = stepsToAdd(disk, {
    hosts,
    adminUrl: location.origin,
    region: session.person.region,
    configFile: disk.configFile,
  });
  const { value, error, reload } = useJson<NodeList>(session, '/nodes', 3000);
  const isNewHost = !hosts.includes(disk.host);
  const isAwaited = ({ id, host }: ShardNode): boolean =>
    isNewHost
      ? id === disk.id
      : host === disk.host && !cluster.nodes.some((one) => one.id === id && one.membership !== 'removed');
  const node = value?.nodes.find((one) => isAwaited(one) && one.membership !== 'removed');
  const adding = useAction();
  const add = async (): Promise<void> => {
    await session.post('/nodes', { ...disk, path: undefined, configFile: undefined });
    reload();
  };
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => list.current?.focus(), []);
  return (
    <>
      <ol ref={list} class="steps target" tabIndex={-1}>
        {steps.map(({ text, label = '', code }) => (
          <li>
            <Name text={text} />
            {code !== undefined && <Code label={label} text={code} />}
          </li>
        ))}
      </ol>
      <p role="status" class={node?.state === 'up' ? 'notice good' : 'notice quiet'}>
        {node?.state === 'up'
          ? `Node ${node.id} has joined. It gets its share of the shards by itself.`
          : `Waiting for the new node${node === undefined ? '' : ', which is registered'}… ${error ?? ''}`}
      </p>
      {isNewHost && (
        <details>
          <summary>Register the node before it starts</summary>
          <div class="stack">
            <p>
              A new node joins by itself. Register it only to take back the ID of a removed node, or to
              reserve its place. It counts as down until it runs.
            </p>
            <Alert message={adding.error} />
            <button type="button" aria-disabled={adding.isBusy} onClick={() => adding.run(add)}>
              Register node {disk.id}
            </button>
          </div>
        </details>
      )}
    </>
  );
}
