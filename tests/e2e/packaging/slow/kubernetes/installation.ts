import { execFile } from 'node:child_process';
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { revisionOf } from '../../../../upgrade/releases.ts';
import { run } from '../../namespaces.ts';
import { currentImage, previousImage } from '../images.ts';
import type { Report } from './client.ts';
import type { Cluster } from './cluster.ts';

export interface Pod {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly containers: [{ readonly image: string }] };
  readonly status: { readonly containerStatuses?: [{ readonly restartCount: number }] };
}

const chart = 'packaging/helm/s3d';
const client = relative('.', join(import.meta.dirname, 'client.ts'));
/** All pods share one machine, which may have only two cores. */
const oneMachine = ['nodes', 'databases'].flatMap((role) => [
  `${role}.antiAffinity=preferred`,
  `${role}.resources.requests.cpu=50m`,
]);

/** The Helm release `s3d` in a namespace of its own, which admits only pods of the Pod Security Standard "restricted". */
export class Installation {
  readonly cluster: Cluster;
  readonly namespace: string;
  /** Has the same path on the cluster's machine. */
  readonly folder: string;
  #image: Promise<string> | undefined;

  private constructor(cluster: Cluster, { namespace, folder }: { namespace: string; folder: string }) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.folder = folder;
  }

  /** Creates the namespace, and installs nothing yet. */
  static async create(cluster: Cluster, namespace: string): Promise<Installation> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await cluster.run('kubectl', 'create', 'namespace', namespace);
    await cluster.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace, labels } });
    return new Installation(cluster, { namespace, folder: await mkdtemp(join(cluster.folder, namespace)) });
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.cluster.run('kubectl', `--namespace=${this.namespace}`, ...args);
  }

  async get<T>(...what: readonly string[]): Promise<T> {
    return JSON.parse(await this.kubectl('get', ...what, '--output=json')) as T;
  }

  /** Returns the pods of the nodes and the databases. */
  async pods(): Promise<Pod[]> {
    const selector = '--selector=app.kubernetes.io/component in (db, node)';
    return (await this.get<{ items: Pod[] }>('pods', selector)).items;
  }

  exec(pod: string, ...command: readonly string[]): Promise<string> {
    return this.kubectl('exec', pod, '--', ...command);
  }

  /** Runs `s3d admin` as the manual does. */
  admin(...args: readonly string[]): Promise<string> {
    return this.exec('s3d-node-0', 's3d', 'admin', ...args);
  }

  /**
   * Runs Helm with the chart and the image of this checkout.
   * @param options.values arguments of `--set`
   * @param options.isPrevious whether to take the chart and the image of the previous release
   */
  async helm(
    verb: 'install' | 'upgrade' | 'template',
    options: { values?: readonly string[]; flags?: readonly string[]; isPrevious?: boolean } = {},
  ): Promise<string> {
    const { values = [], flags = [], isPrevious = false } = options;
    const copy = join(this.folder, chart);
    await rm(copy, { recursive: true, force: true });
    if (isPrevious)
      await run(['sh', '-c', `git archive ${revisionOf('')} ${chart} | tar -x -C "$0"`, this.folder]);
    else await cp(chart, copy, { recursive: true });
    const image = await (isPrevious
      ? this.#load(previousImage, copy)
      : (this.#image ??= this.#load(currentImage, copy)));
    const all = [`image.repository=${image}`, ...oneMachine, ...values].map((value) => `--set=${value}`);
    return this.cluster.run('helm', verb, 's3d', copy, `--namespace=${this.namespace}`, ...all, ...flags);
  }

  /** Gives an image the tag that a chart asks for, and returns its repository. */
  async #load(archive: () => Promise<string>, chartFolder: string): Promise<string> {
    const tag = /^appVersion: (\S+)/m.exec(await readFile(join(chartFolder, 'Chart.yaml'), 'utf8'))?.[1];
    const repository = `localhost/${this.namespace}/s3d`;
    await this.cluster.loadImage(await archive(), `${repository}:${tag}`);
    return repository;
  }

  /** Waits until all pods have the newest settings and are ready, and `s3d admin health` passes. */
  async settle(): Promise<void> {
    await this.kubectl('rollout', 'status', 'statefulsets', '--timeout=580s');
    await expect.poll(() => this.admin('health'), { timeout: 300_000, interval: 3000 }).toBeDefined();
  }

  /** Gets the keys and the CA for the client as the chart's notes say. */
  async connect(): Promise<void> {
    const env = JSON.parse(await this.exec('s3d-node-0', 's3d', 'env', '-json')) as Record<string, string>;
    const endpoint = {
      endpoint: `https://s3d.${this.namespace}.svc:8443`,
      region: env['AWS_DEFAULT_REGION'],
      credentials: { accessKeyId: env['AWS_ACCESS_KEY_ID'], secretAccessKey: env['AWS_SECRET_ACCESS_KEY'] },
    };
    await writeFile(join(this.folder, 'endpoint.json'), JSON.stringify(endpoint));
    await writeFile(join(this.folder, 'ca.pem'), await this.exec('s3d-node-0', 'cat', '/data/certs/ca.pem'));
  }

  /** Runs curl with the store's CA. Call `connect` first. */
  curl(...args: readonly string[]): Promise<string> {
    const flags = ['--silent', '--show-error', '--max-time', '120', '--cacert', join(this.folder, 'ca.pem')];
    return this.cluster.run('curl', ...flags, ...args);
  }

  /** Stores some objects through the Service. Call `connect` first. */
  async fill(): Promise<void> {
    await this.#runClient('fill');
  }

  /** Expects that every object that was ever acknowledged is listed, and is returned byte for byte. */
  async verify(): Promise<void> {
    await this.#runClient('verify');
  }

  /** Does some work while a client stores, reads and lists. Expects that no request fails. */
  async underLoad(work: () => Promise<unknown>, { keepsConnections = true } = {}): Promise<void> {
    const { requests, slowestMs } = await this.#runClient(
      keepsConnections ? 'load' : 'load-reconnecting',
      work,
    );
    process.stdout.write(`${requests} requests without a failure; the slowest took ${slowestMs} ms\n`);
  }

  async #runClient(task: string, work?: () => Promise<unknown>): Promise<Report> {
    const running = promisify(execFile)(this.cluster.enter, [process.execPath, client, this.folder, task]);
    const working = Promise.resolve(work?.()).finally(() => running.child.stdin?.end());
    const [{ stdout }] = await Promise.all([running, working]);
    const report = JSON.parse(stdout) as Report;
    expect(report.failures.slice(0, 20), `${report.failures.length} failures`).toEqual([]);
    expect(report.requests).toBeGreaterThan(0);
    return report;
  }

  /** Removes the namespace with all that is in it, without waiting for the pods' hooks. */
  async remove(): Promise<void> {
    await this.kubectl('delete', 'statefulsets', '--all', '--cascade=orphan');
    await this.kubectl('delete', 'pods', '--all', '--grace-period=1');
    await this.cluster.run('kubectl', 'delete', 'namespace', this.namespace);
  }
}
