import type { Answer, Input, InputArgument, Line } from '../../../admin/api.ts';
import { adminService } from '../../../admin/http/authenticate.ts';
import { toPathSegment } from '../../../iam/store/path_names.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Call } from '../../cli/call.ts';
import { callAdmin } from './https_call.ts';
import { readStoreAccess, type StoreAccess } from './store_access.ts';

/** These routes answer only after they have gone through what may be thousands of users or buckets. */
const slowRoutes: ReadonlySet<Line> = new Set([
  'POST /users/import',
  'POST /users/import/minio',
  'POST /apply',
  'GET /dialect/preview',
  'PUT /dialect',
  'GET /undo',
  'POST /undo/enable',
  'POST /undo/buckets/{bucket}/preview',
  'POST /undo/buckets/{bucket}/erase',
]);

/** Client for an admin listener. Requests are signed with the key of an administrator. */
export class AdminClient {
  readonly access: StoreAccess;
  readonly #url: URL;

  /** Uses the last URL of `access`, so that a repeated `-url` replaces the one before. */
  constructor(access: StoreAccess) {
    this.access = access;
    this.#url = new URL(access.urls.at(-1) ?? '');
  }

  /** @throws UsageError if the command's flags and environment don't lead to an address and a key */
  static async open(call: Call): Promise<AdminClient> {
    return new AdminClient(await readStoreAccess(call, 'admin'));
  }

  /**
   * Calls a route, such as `GET /nodes`. The answer isn't validated, because a gateway of another version may have
   * other fields.
   * @throws UsageError with the listener's error, or if the listener can't be reached
   */
  async call<L extends Line>(line: L, ...[input]: InputArgument<L>): Promise<Answer<L>> {
    const patience = slowRoutes.has(line) && { silenceMs: 300_000 };
    const call = { ...this.access, ...patience, url: this.#url, ...requestOf(line, input) };
    const answer = callAdmin({ ...call, service: adminService }).catch((error: unknown) => {
      // During an upgrade of the cluster, this program may reach gateways that know only the service name of S3.
      const isOlder = error instanceof UsageError && error.message.includes('expecting "s3"');
      if (!isOlder) throw error;
      return callAdmin({ ...call, service: 's3' });
    });
    return (answer as Promise<Answer<L>>).catch((error: unknown) => {
      if (!(error instanceof UsageError) || error.kind !== 'denied') throw error;
      throw new UsageError(`${error.message}; the key is from ${this.access.source}`, { kind: 'denied' });
    });
  }
}

type Value = string | number | boolean;
type Parameters = Readonly<Record<string, Value | readonly Value[] | undefined>>;

/** Returns the HTTP request for a route. Query parameters without a value are left out. */
function requestOf(
  line: Line,
  {
    path = {},
    query = {},
    body,
  }: { readonly path?: Parameters; readonly query?: Parameters; readonly body?: object | undefined } = {},
): { readonly method: string; readonly path: string; readonly body: object | undefined } {
  const [method = '', pattern = ''] = line.split(' ');
  const target = pattern.replace(/\{(\w+)\}/g, (_, name: string) => toPathSegment(String(path[name])));
  const search = Object.entries(query).flatMap(([name, value]) =>
    [value ?? []].flat().map((one) => `${name}=${encodeURIComponent(one)}`),
  );
  return { method, path: search.length === 0 ? target : `${target}?${search.join('&')}`, body };
}

/** Runs a command that makes one change: sends the request, and prints its answer or, for people, `done`. */
export async function change<L extends Line>(
  call: Call,
  line: L,
  request: Input<L> & { readonly done: string },
): Promise<void> {
  const client = await AdminClient.open(call);
  call.output.result(await client.call(line, ...([request] as InputArgument<L>)), request.done);
}
