import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { DescribedRateLimit } from '../../admin/rate_limits/api.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import type { Session } from '../api/session.ts';
import { Input, Select } from '../bucket_settings/inputs.tsx';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useJson } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import type { PageProps } from '../ui/pages.tsx';
import { Badge, Card, Empty, Facts, Heading } from '../ui/parts.tsx';

const kinds = { account: 'Account', user: 'User', bucket: 'Bucket' };

const urlOf = (kind: string, name: string): string => `/rate-limits/${kind}/${encodeURIComponent(name)}`;
const fullName = ({ kind, name, account_id: account }: DescribedRateLimit): string =>
  kind === 'user' ? `${account}:${name}` : name;

/** Lists, sets and removes the rate limits of tenants. */
export function RateLimits({ session }: PageProps): VNode {
  const loaded = useJson<{ limits: DescribedRateLimit[] }>(session, '/rate-limits');
  const [dialog, show] = useState<VNode>();
  const close = (): void => {
    show(undefined);
    loaded.reload();
  };
  const edit = (limit?: DescribedRateLimit): void =>
    show(<LimitDialog session={session} limit={limit} onClose={close} />);
  const remove = (limit: DescribedRateLimit): void =>
    show(
      <Dialog title={`Remove the limit of ${limit.name}?`} onClose={close}>
        <Form
          verb="Remove"
          onSubmit={() => session.send(urlOf(limit.kind, fullName(limit)), { method: 'DELETE' }).then(close)}
        >
          <p>This {limit.kind} can then use as much as the store gives it.</p>
        </Form>
      </Dialog>,
    );
  const card = (limit: DescribedRateLimit): VNode => {
    const { kind, requests_per_second: requests, bytes_per_second: bytes, exists } = limit;
    const badge = <Badge tone={exists ? 'quiet' : 'warn'}>{exists ? kinds[kind] : `Deleted ${kind}`}</Badge>;
    return (
      <Card key={urlOf(kind, fullName(limit))} title={limit.name} actions={badge}>
        <Facts
          rows={[
            ['Account', limit.account_id],
            ['Requests', requests === null ? 'No limit' : `${requests} a second`],
            ['Bytes', bytes === null ? 'No limit' : `${readableBytes(bytes)} a second`],
          ]}
        />
        <div class="bar">
          {exists && <button onClick={() => edit(limit)}>Change</button>}
          <button onClick={() => remove(limit)}>Remove</button>
        </div>
      </Card>
    );
  };
  return (
    <>
      <Heading
        title="Rate limits"
        hint="What an account, a user or a bucket may use in a second, at all gateways together."
      >
        <button class="primary" onClick={() => edit()}>
          Add limit
        </button>
      </Heading>
      <When loaded={loaded}>
        {({ limits }) =>
          limits.length === 0 ? (
            <Empty
              icon="disks"
              title="No limits yet"
              hint="A limit keeps one busy tenant from slowing the others down."
            />
          ) : (
            <div class="cards">{limits.map(card)}</div>
          )
        }
      </When>
      {dialog}
    </>
  );
}

function LimitDialog(props: {
  readonly session: Session;
  readonly limit: DescribedRateLimit | undefined;
  readonly onClose: () => void;
}): VNode {
  const { session, limit, onClose } = props;
  const [kind, setKind] = useState<string>(limit?.kind ?? 'account');
  const [name, setName] = useState(limit === undefined ? '' : fullName(limit));
  const [requests, setRequests] = useState(String(limit?.requests_per_second ?? ''));
  const [bytes, setBytes] = useState(String(limit?.bytes_per_second ?? ''));
  const save = async (): Promise<void> => {
    if (requests === '' && bytes === '') throw new Error('Give requests, bytes or both.');
    const rate = (text: string): number | undefined => (text === '' ? undefined : Number(text));
    const body = JSON.stringify({ requests_per_second: rate(requests), bytes_per_second: rate(bytes) });
    await session.send(urlOf(kind, name.trim()), { method: 'PUT', body });
    onClose();
  };
  return (
    <Dialog title={limit === undefined ? 'New rate limit' : `Limit of ${limit.name}`} onClose={onClose}>
      <Form verb="Save" onSubmit={save}>
        {limit === undefined && (
          <>
            <Select label="Kind" options={Object.entries(kinds)} value={kind} onInput={setKind} />
            <Input
              label={kind === 'account' ? 'Account ID' : 'Name'}
              isRequired
              value={name}
              onInput={setName}
            />
          </>
        )}
        <Input
          label="Requests a second"
          kind="number"
          placeholder="No limit"
          hint="Further requests get the answer SlowDown."
          value={requests}
          onInput={setRequests}
        />
        <Input
          label="Bytes a second"
          kind="bytes"
          placeholder="No limit"
          hint="Such as 50 MiB, for uploads, downloads and copies together."
          value={bytes}
          onInput={setBytes}
        />
      </Form>
    </Dialog>
  );
}
