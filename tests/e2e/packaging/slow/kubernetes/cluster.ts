/** A real Kubernetes of one machine, in a box. machine.sh says what it consists of. */
import { randomUUID } from 'node:crypto';
import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { installConda, installDebian } from '../../../programs.ts';
import { run } from '../../namespaces.ts';
import { openBox } from '../box.ts';

/** Address of the machine. Pods reach a server that a test starts there. */
export const machineAddress = '10.1.0.1';

export class Cluster {
  /** Folder that has the same path on the cluster's machine and outside. */
  readonly folder: string;
  /** Program that runs its arguments on the cluster's machine, where kubectl, helm, Services and DNS work. */
  readonly enter: string;
  readonly close: () => Promise<void>;

  private constructor(folder: string, close: () => Promise<void>) {
    this.folder = folder;
    this.enter = join(folder, 'enter');
    this.close = close;
  }

  /** Starts a cluster. If S3D_KUBERNETES names the folder of one that `keep.ts` runs, returns that one. */
  static async open(): Promise<Cluster> {
    const kept = process.env['S3D_KUBERNETES'];
    if (kept !== undefined) return new Cluster(kept, () => Promise.resolve());

    await installDebian([
      ...['containerd', 'runc', 'containernetworking-plugins', 'iptables'],
      ...['busybox-static', 'openssl', 'curl'],
    ]);
    const programs = [
      await installConda('kubelet', 'kubernetes-node=1.34 kubernetes-server=1.34 kubernetes-client=1.34'),
      await installConda('helm', 'kubernetes-helm'),
      await installConda('etcd', 'etcd', { ignoresPath: true }),
      await installConda('coredns'),
    ];
    const box = await openBox();
    const cluster = new Cluster(box.folder, () => box.close());
    const path = [...programs.map((program) => dirname(program)), '/usr/sbin:/usr/bin:/sbin:/bin'].join(':');
    const words = [...box.prefix, 'env', '-i', `PATH=${path}`, `KUBECONFIG=${box.folder}/kubeconfig`];
    const quoted = [...words, 'HOME=/root'].map((word) => `'${word.replaceAll("'", String.raw`'\''`)}'`);
    try {
      await writeFile(cluster.enter, `#!/bin/sh\nexec ${quoted.join(' ')} "$@"\n`, { mode: 0o755 });
      await cluster.run('sh', relative('.', join(import.meta.dirname, 'machine.sh')), box.folder);
    } catch (error) {
      await cluster.saveLogs('start').finally(cluster.close);
      throw error;
    }
    return cluster;
  }

  /** Runs a command on the cluster's machine, and returns its output. */
  run(...command: readonly string[]): Promise<string> {
    return run([this.enter, ...command]);
  }

  /** Loads an image archive, and gives the image a name of the form `localhost/NAME:TAG`. */
  async loadImage(archive: string, name: string): Promise<void> {
    const ctr = ['ctr', '--namespace=k8s.io', 'images'];
    const said = await run(['sh', '-c', '"$@" < "$0"', archive, this.enter, ...ctr, 'import', '-']);
    const loaded = /^unpacking (\S+)/m.exec(said)?.[1];
    if (loaded === undefined) throw new Error(`${archive} has no image with a name: ${said}`);
    if (loaded !== name) await this.run(...ctr, 'tag', '--force', loaded, name);
  }

  /** Creates or changes objects. */
  async apply(...items: readonly object[]): Promise<void> {
    const file = join(this.folder, `${randomUUID()}.json`);
    await writeFile(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await this.run('kubectl', 'apply', '--filename', file);
  }

  /** Copies the events and the logs of Kubernetes and of all pods, also of deleted ones, below artifacts/kubernetes. */
  async saveLogs(name: string): Promise<void> {
    const target = join('artifacts/kubernetes', name.replaceAll(/\W+/g, '-').slice(0, 80));
    await rm(target, { recursive: true, force: true });
    await mkdir(target, { recursive: true });
    const list = 'kubectl get --all-namespaces --output wide --request-timeout 30s';
    const script = `${list} pods,pvc,endpointslices; ${list} events --sort-by .lastTimestamp`;
    await writeFile(join(target, 'objects.txt'), await this.run('sh', '-c', `{ ${script}; } 2>&1 || true`));
    await cp(join(this.folder, 'logs'), target, { recursive: true });
    process.stderr.write(`the logs of Kubernetes are in ${target}\n`);
  }
}
