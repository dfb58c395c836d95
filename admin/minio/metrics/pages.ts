import type { MinioAdminAnswer, MinioAdminRequest } from '../../../auth/minio_admin_api.ts';
import { formatAddress } from '../../../base/http/address.ts';
import type { AdminOptions } from '../../options.ts';
import type { LoginOptions } from '../login.ts';
import { unsupported } from '../refusals.ts';
import { readOwn, readStore, type StoreFigures } from './figures.ts';
import { minioMetrics, type Generation, type MinioMetric, type Page, type Sample } from './names.ts';
import { requireMetricsToken } from './token.ts';

export type MetricsOptions = AdminOptions &
  LoginOptions & {
    /** Name of this machine in the cluster. */
    readonly host: string;
    /** Whether these pages need no token. The admin listener's `/metrics` needs one all the same. */
    readonly hasPublicMetrics?: boolean;
  };

/** What one address shows. */
interface Selection {
  readonly generation: Generation;
  readonly metrics: readonly MinioMetric[];
  /** Names of s3d's own metrics. Undefined: none. */
  readonly own: RegExp | undefined;
  readonly bucket?: string;
}

const everything = /^/;
const ownOfPage: Readonly<Record<Page, RegExp>> = {
  cluster: everything,
  node: everything,
  bucket: /^s3d_bucket_/,
  resource: /^(?:s3d_disk|process)_/,
};

/** Returns the function that answers a scrape at one of MinIO's addresses. */
export function metricsPages(
  options: MetricsOptions,
): (request: MinioAdminRequest) => Promise<MinioAdminAnswer> {
  const { host, registry } = options;
  const port = options.console?.s3Listener.port;
  const server = port === undefined ? host : formatAddress({ host, port });
  // Scrapes that overlap share one reading. Nothing is kept afterwards, because that would hide a failure.
  let reading: Promise<StoreFigures> | undefined;
  const readShared = (): Promise<StoreFigures> =>
    (reading ??= readStore(options).finally(() => (reading = undefined)));
  return async (request) => {
    if (options.hasPublicMetrics !== true) await requireMetricsToken(request, options);
    const { generation, metrics, own, bucket } = select(request.rawPath);
    let figures: Promise<StoreFigures> | undefined;
    const sources = {
      generation,
      host,
      store: () => (figures ??= readShared()),
      own: (name: string) => readOwn(options, name),
    };
    const texts = await Promise.all([
      ...metrics.map(async (metric) => {
        const name = metric[generation] ?? '';
        const hasServer = generation === 'v2' || (generation === 'v3' && !name.startsWith('minio_cluster_'));
        const samples = (await metric.read(sources))
          .filter(([labels]) => bucket === undefined || labels['bucket'] === bucket)
          .map(([labels, value]): Sample => [hasServer ? { ...labels, server } : labels, value]);
        return familyText({ ...metric, name }, samples);
      }),
      own === undefined ? '' : registry.metrics().then((text) => ownText(text, own)),
    ]);
    return {
      status: 200,
      headers: { 'content-type': registry.contentType },
      body: Buffer.from(texts.join('')),
    };
  };
}

function select(rawPath: string): Selection {
  const path = rawPath.replace(/^\/minio\/|\/$/g, '');
  const named = (generation: Generation, start = ''): MinioMetric[] =>
    minioMetrics.filter((metric) => metric[generation]?.startsWith(start));
  if (path === 'prometheus/metrics') return { generation: 'v1', metrics: named('v1'), own: everything };
  const page = (Object.keys(ownOfPage) as Page[]).find((name) => path === `v2/metrics/${name}`);
  if (page !== undefined)
    return {
      generation: 'v2',
      metrics: named('v2').filter(({ pages }) => pages.includes(page)),
      own: ownOfPage[page],
    };
  const ofBuckets = named('v3', 'minio_bucket_api_');
  if (path === 'metrics/v3')
    return {
      generation: 'v3',
      metrics: named('v3').filter((one) => !ofBuckets.includes(one)),
      own: everything,
    };
  const bucket = /^metrics\/v3\/bucket\/api\/([^/]+)$/.exec(path)?.[1];
  if (bucket !== undefined) return { generation: 'v3', metrics: ofBuckets, own: undefined, bucket };
  // In the third generation, a path selects the names that begin with it.
  const group = /^metrics\/v3\/(.+)$/.exec(path)?.[1]?.replace(/[/-]/g, '_');
  const metrics = group === undefined ? [] : named('v3', `minio_${group}_`);
  if (metrics.length > 0) return { generation: 'v3', metrics, own: undefined };
  throw unsupported("This is s3d, which doesn't have these metrics of MinIO. Use /minio/metrics/v3");
}

/** Returns a metric in Prometheus's text format. Samples with the same labels are added up. */
function familyText(
  { name, help, type }: MinioMetric & { name: string },
  samples: readonly Sample[],
): string {
  const sums = new Map<string, number>();
  for (const [labels, value] of samples) {
    if (value === undefined) continue;
    const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
    const series = pairs.length === 0 ? name : `${name}{${pairs.sort().join(',')}}`;
    sums.set(series, (sums.get(series) ?? 0) + value);
  }
  if (sums.size === 0) return '';
  // Many of MinIO's names break Prometheus's conventions for their type, which its tools accept only without a type.
  const isConventional = name.endsWith('_total') === (type === 'counter') && !name.endsWith('_count');
  const lines = [...sums].map(([series, value]) => `${series} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} ${isConventional ? type : 'untyped'}\n${lines.join('')}`;
}

function escaped(text: string): string {
  return text.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
}

function ownText(text: string, names: RegExp): string {
  const families = text.split(/^(?=# HELP )/m);
  return families.filter((family) => names.test(family.slice('# HELP '.length))).join('');
}
