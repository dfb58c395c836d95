import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ServerProcess } from '../../harness/server_process.ts';
import { installDebian, isOnPath } from '../programs.ts';

/** Folder with the files that operators get. */
export const shipped = fileURLToPath(new URL('../../../packaging/monitoring/', import.meta.url));

export async function installPrometheus(): Promise<void> {
  await installDebian(['prometheus']);
  // Newer releases of Debian have promtool in a package of its own.
  if (!isOnPath('promtool')) await installDebian(['promtool']);
}

/** One store that Prometheus scrapes. */
export interface Job {
  readonly name: string;
  readonly caFile: string;
  readonly tokenFile: string;
  /** Ports on loopback. */
  readonly gateways: readonly number[];
  readonly databases: readonly number[];
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

/** Real Prometheus with the shipped config and rules. Only addresses, file names, intervals and `for` differ. */
export class Prometheus {
  readonly #process: ServerProcess;
  readonly #url: string;

  private constructor(process: ServerProcess, url: string) {
    this.#process = process;
    this.#url = url;
  }

  static async start(options: {
    readonly directory: string;
    readonly port: number;
    readonly jobs: readonly Job[];
  }): Promise<Prometheus> {
    const { directory, port, jobs } = options;
    await mkdir(directory);
    const rules = await readFile(join(shipped, 'alerts.yml'), 'utf8');
    await writeFile(join(directory, 'alerts.yml'), rules.replace(/^( +for:) \w+$/gm, '$1 1s'));
    const example = await readFile(join(shipped, 'prometheus.yml'), 'utf8');
    const [head = '', template = ''] = example.split(/^(?= {2}- job_name)/m);
    const scrapes = await Promise.all(jobs.map((job) => scrapeConfig(template, { job, directory })));
    const config = head.replace('scrape_interval: 15s', 'scrape_interval: 3s').replace('15s', '1s');
    await writeFile(join(directory, 'prometheus.yml'), config + scrapes.join(''));
    const process = await ServerProcess.start({
      name: 'prometheus',
      command: 'prometheus',
      args: [
        `--config.file=${join(directory, 'prometheus.yml')}`,
        `--storage.tsdb.path=${join(directory, 'data')}`,
        `--web.listen-address=127.0.0.1:${port}`,
      ],
      readyLine: /(Server is ready)/,
      logFile: join(directory, 'log'),
    });
    return new Prometheus(process, `http://127.0.0.1:${port}`);
  }

  /** Evaluates an expression now. */
  async query(expression: string): Promise<Series[]> {
    const query = new URLSearchParams({ query: expression }).toString();
    return (await this.#get<{ result: Series[] }>(`query?${query}`)).result;
  }

  /** Returns the rules as Prometheus has loaded them. */
  async rules(): Promise<{ readonly name: string; readonly query: string; readonly health: string }[]> {
    const { groups } = await this.#get<{ groups: { rules: never[] }[] }>('rules');
    return groups.flatMap(({ rules }) => rules);
  }

  /** Returns the alerts that fire. */
  async alerts(): Promise<Record<'labels' | 'annotations', Readonly<Record<string, string>>>[]> {
    const { alerts } = await this.#get<{ alerts: { state: string; labels: never; annotations: never }[] }>(
      'alerts',
    );
    return alerts.filter(({ state }) => state === 'firing');
  }

  async stop(): Promise<void> {
    await this.#process.kill('SIGKILL');
  }

  async #get<T>(path: string): Promise<T> {
    const answer = await fetch(`${this.#url}/api/v1/${path}`, { signal: AbortSignal.timeout(60_000) });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
    return ((await answer.json()) as { data: T }).data;
  }
}

async function scrapeConfig(
  template: string,
  { job, directory }: { readonly job: Job; readonly directory: string },
): Promise<string> {
  await copyFile(job.caFile, join(directory, `${job.name}-ca.pem`));
  await copyFile(job.tokenFile, join(directory, `${job.name}-metrics.token`));
  // Every list of targets is replaced, so that no address of the example is ever scraped.
  const lists = [job.gateways, job.databases];
  const targets = (): string => JSON.stringify((lists.shift() ?? []).map((port) => `127.0.0.1:${port}`));
  return template
    .replace(/(?<=targets: )\[[^\]]*\]/g, targets)
    .replace(/(?<=(?:job_name|credentials_file|ca_file): )s3d/g, job.name);
}
