import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { TracedRequest } from '../../admin/diagnostics/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { readableMs } from '../../base/text/durations.ts';
import { visibleText } from '../../base/text/visible_text.ts';
import { Dialog } from '../ui/dialog.tsx';
import { counted } from '../ui/format.ts';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Empty, Facts, Heading, Name, Table } from '../ui/parts.tsx';
import type { Route } from '../ui/route.ts';
import { Busiest } from './busiest.tsx';
import { Choice, GatewayChoice, setParameters } from './choices.tsx';
import { StreamProblems, StreamSwitch, useStream } from './stream.tsx';
import { clockFormat } from './units.ts';

type Request = TracedRequest & { readonly gateway?: string };

const maxRows = 200;
/** Parameters of the address that the routes take as they are, with their labels and examples. */
const fields = [
  ['bucket', 'Bucket', 'Any'],
  ['prefix', 'Name starts with', 'Anything'],
  ['operation', 'Operation', 'Any'],
  ['access_key_id', 'Access key', 'Any'],
  ['status', 'Status', '404, 5xx, errors'],
  ['slower_than_ms', 'Slower than (ms)', '0'],
] as const;
const commonOperations = [
  'GetObject',
  'PutObject',
  'HeadObject',
  'DeleteObject',
  'DeleteObjects',
  'CopyObject',
  'ListObjectsV2',
  'UploadPart',
  'CompleteMultipartUpload',
];

/** S3 requests as they finish, or who sends the most. */
export function Requests(props: PageProps): VNode {
  const { session, route } = props;
  const filter = new URLSearchParams({ gateway: route.parameters.get('gateway') ?? 'all' });
  for (const [name] of fields) {
    const value = route.parameters.get(name);
    if (name === 'status' && value === 'errors') filter.set('errors', 'true');
    else if (value !== null) filter.set(name, value);
  }
  const query = filter.toString();
  const by = route.parameters.get('by');
  const views = [
    ['', 'Each request'],
    ['access-key', 'Busiest access keys'],
    ['client', 'Busiest addresses'],
    ['bucket', 'Busiest buckets'],
    ['key', 'Busiest objects'],
    ['operation', 'Busiest operations'],
  ] as const;
  return (
    <>
      <Heading title="Requests" hint="What clients do right now.">
        <GatewayChoice {...props} />
        <Choice route={route} name="by" label="Show" options={views} />
      </Heading>
      <Filters route={route} query={query} />
      {by === null ? (
        <Trace session={session} query={query} />
      ) : (
        <Busiest session={session} query={query} by={by} />
      )}
    </>
  );
}

function Filters({ route, query }: { readonly route: Route; readonly query: string }): VNode {
  const form = useRef<HTMLFormElement>(null);
  // A link can change the address too, and the fields must show the filter that applies.
  useLayoutEffect(() => form.current?.reset(), [query]);
  const apply = (event: SubmitEvent): void => {
    event.preventDefault();
    setParameters(
      route,
      Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Record<string, string>,
    );
  };
  return (
    <form ref={form} class="card live-filters" aria-label="Filter" onSubmit={apply}>
      {fields.map(([name, label, placeholder]) => (
        <label>
          {label}
          <input
            name={name}
            defaultValue={route.parameters.get(name) ?? ''}
            placeholder={placeholder}
            list={name === 'operation' ? 'operations' : undefined}
            autocomplete="off"
            autocapitalize="off"
          />
        </label>
      ))}
      <datalist id="operations">
        {commonOperations.map((operation) => (
          <option value={operation} />
        ))}
      </datalist>
      <button>Filter</button>
    </form>
  );
}

function Trace({ session, query }: Pick<PageProps, 'session'> & { readonly query: string }): VNode {
  const stream = useStream(session, { url: `/diagnostics/trace?${query}` });
  const [opened, setOpened] = useState<Request>();
  // New rows would move the one that has the focus, so the list stands still until the focus leaves it.
  const [held, setHeld] = useState<{ readonly query: string; readonly requests: readonly Request[] }>();
  const newest = stream.items
    .filter((item) => item.type === 'request')
    .slice(-maxRows)
    .reverse();
  const isHeld = held?.query === query;
  const requests = isHeld ? held.requests : newest;
  const rows = requests.map((request) => [
    clockFormat.format(Date.parse(request.time)),
    <button
      type="button"
      class="plain"
      aria-label={visibleText(`Details of ${request.operation} ${pathOf(request)}`)}
      onClick={() => setOpened(request)}
    >
      <span class="link">
        {request.operation === 'none' ? visibleText(request.method) : request.operation}
      </span>
    </button>,
    <span class="clip">
      <Name text={pathOf(request)} />
    </span>,
    <Badge tone={request.status >= 500 || request.broken ? 'bad' : request.status >= 400 ? 'warn' : 'good'}>
      {request.broken ? 'Broken off' : request.status}
    </Badge>,
    readableMs(request.duration_ms),
    readableBytes(request.received_bytes + request.sent_bytes),
    <Name text={request.access_key_id ?? request.client ?? ''} />,
  ]);
  return (
    <>
      <div class="bar">
        <small class="grow">
          {counted(stream.count, 'request')} so far
          {stream.count > maxRows && `; these are the newest ${maxRows}`}.
          {isHeld && ' The list stands still while you are in it.'}
        </small>
        <StreamSwitch stream={stream} />
      </div>
      <StreamProblems stream={stream} />
      {rows.length > 0 && (
        <div
          class="live-list"
          onFocusIn={() => setHeld({ query, requests })}
          onFocusOut={({ currentTarget, relatedTarget }) =>
            opened === undefined &&
            !currentTarget.contains(relatedTarget as Node | null) &&
            setHeld(undefined)
          }
        >
          <Table
            title="Finished requests"
            columns={['Time', 'Operation', 'Bucket and object', 'Status', 'Took', 'Size', 'Caller']}
            rows={rows}
          />
        </div>
      )}
      {rows.length === 0 && stream.isListening && (
        <Empty
          icon="activity"
          title="Waiting for requests"
          hint="Each one that fits the filter appears here when it has finished."
        />
      )}
      {opened !== undefined && <Details request={opened} onClose={() => setOpened(undefined)} />}
    </>
  );
}

function Details({ request, onClose }: { readonly request: Request; readonly onClose: () => void }): VNode {
  const facts: readonly (readonly [string, string | undefined])[] = [
    ['Began', request.time],
    ['Method', request.method],
    ['Bucket', request.bucket],
    ['Object', request.key],
    ['Status', `${request.status}${request.broken ? ", but the answer wasn't sent completely" : ''}`],
    ['Error', request.error_code],
    ['Reason', request.reason],
    ['Took', readableMs(request.duration_ms)],
    ['Received', readableBytes(request.received_bytes)],
    ['Sent', readableBytes(request.sent_bytes)],
    ['Access key', request.access_key_id ?? 'None, or its signature was wrong'],
    ['Address', request.client],
    ['Gateway', request.gateway],
    ['Request ID', request.request_id],
    ['Trace ID', request.trace_id],
  ];
  return (
    <Dialog
      title={request.operation === 'none' ? 'Request' : request.operation}
      class="drawer"
      onClose={onClose}
    >
      <Facts rows={facts.flatMap(([name, value = '']) => (value === '' ? [] : [[name, value] as const]))} />
    </Dialog>
  );
}

function pathOf({ bucket, key }: Request): string {
  return key === '' ? bucket : `${bucket}/${key}`;
}
