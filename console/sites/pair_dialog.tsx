import type { VNode } from 'preact';
import type { PairRequest, SitePair } from '../../admin/sites/api.ts';
import { parseBytes } from '../../base/text/byte_sizes.ts';
import { durationText, unitsMs } from '../../base/text/durations.ts';
import { parseExpiryDays } from '../../base/text/site_status.ts';
import type { Session } from '../api/session.ts';
import { exactSize, More } from '../bucket_settings/inputs.tsx';
import { Inputs } from '../connections/connection_dialog.tsx';
import type { Field } from '../connections/fields.ts';
import { Dialog, Form } from '../ui/dialog.tsx';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { remoteOfPair } from './calls.ts';

const ownFields: readonly Field[] = [
  { key: 'own_name', label: 'Name of this site', example: 'east', isRequired: true },
  {
    key: 'own_endpoint',
    label: 'S3 address of this site',
    example: 'https://east.example.com:8443',
    hint: 'As the other site reaches it. Not the address that you move for clients.',
    isRequired: true,
  },
];

const otherName: Field = { key: 'name', label: 'Name of the other site', example: 'west', isRequired: true };

const otherFields: readonly Field[] = [
  {
    key: 'endpoint',
    label: 'S3 address of the other site',
    example: 'https://west.example.com:8443',
    isRequired: true,
  },
  {
    key: 'access_key_id',
    label: 'Access key ID',
    hint: "An administrator's key of the other site. It isn't stored.",
    isRequired: true,
  },
  { key: 'secret_access_key', label: 'Secret access key', type: 'secret', isRequired: true },
];

const expiryField: Field = {
  key: 'expire_versions',
  label: 'Expire old versions after',
  example: 'off',
  hint: 'Such as 7d. Only in buckets whose owner never turned versioning on, and never unsent or conflicting versions.',
};

const moreFields: readonly Field[] = [
  { key: 'compare', label: 'Compare each bucket every', example: '7d', hint: 'Such as 12h or 7d, or off.' },
  { key: 'sample', label: 'Share of versions whose bytes are compared', example: '1%' },
  {
    key: 'bandwidth',
    label: 'Limit per second',
    example: 'None',
    hint: 'For each direction, such as 50 MB.',
  },
  {
    key: 'own_ca',
    label: "Certificate of this site's CA",
    type: 'pem',
    hint: "Empty for this store's own. Type system for a public one, as of a proxy.",
  },
];

/** Pairs this store with another s3d, or pairs it again if `pair` is given. */
export function PairDialog(props: {
  readonly session: Session;
  readonly pair: SitePair | null;
  readonly onPaired: (notes: readonly string[]) => void;
  readonly onClose: () => void;
}): VNode {
  const { session, pair } = props;
  // A pairing without a limit removes the former one, so the form must begin with it.
  const loaded = useLoaded(async () => (pair === null ? undefined : remoteOfPair(session)), []);
  const submit = async (field: (name: string) => string): Promise<void> => {
    const request = requestOf((key) => (key === 'name' && pair !== null ? pair.name : field(key)));
    props.onPaired((await session.post<{ notes: string[] }>('/site/pair', request)).notes);
  };
  const terms = pair && {
    expire_versions: pair.expire_versions_days > 0 ? `${pair.expire_versions_days}d` : '',
    compare: pair.compare_interval_seconds === 0 ? 'off' : durationText(pair.compare_interval_seconds * 1000),
    sample:
      pair.compare_interval_seconds === 0 ? '' : `${Number((pair.compare_sample * 100).toPrecision(12))}%`,
  };
  return (
    <Dialog
      class="large"
      title={pair === null ? 'Pair with another s3d' : `Pair with ${pair.name} again`}
      onClose={props.onClose}
    >
      {pair !== null && (
        <p>
          This refills a site that has lost its data, or changes an address or an option. The keys between the
          sites are replaced. Give this site the name that it had.
        </p>
      )}
      <div class="notice warn stack">
        <p>
          <strong>Every bucket of both sites gets versioning</strong>, also future ones. Overwritten and
          deleted objects then take space until a lifecycle rule expires them.
        </p>
        <p>
          <strong>The sites trust each other fully.</strong> An administrator of one can make an administrator
          of the other. A pair is no backup.
        </p>
      </div>
      <When loaded={loaded}>
        {(remote) => (
          <Form verb={pair === null ? 'Pair' : 'Pair again'} onSubmit={submit}>
            <Inputs
              fields={[...ownFields, ...(pair === null ? [otherName] : []), ...otherFields]}
              table={{ endpoint: pair?.endpoint }}
              prefix=""
            />
            <label>
              Certificate of the other site's CA, if that isn't a public one
              {remote?.has_ca === true && ". The stored one isn't kept"}
              <textarea name="ca" rows={2} placeholder="-----BEGIN CERTIFICATE-----" spellcheck={false} />
            </label>
            <label>
              <input type="checkbox" name="delete_versions" defaultChecked={pair?.delete_versions === true} />
              Replicate deletions of versions. One that is deleted by mistake is then gone at both sites,
              unless it is locked.
            </label>
            <label>
              <input type="checkbox" name="read_through" defaultChecked={pair?.read_through === true} />
              Read what hasn't arrived yet from the other site.
            </label>
            <Inputs fields={[expiryField]} table={{ ...terms }} prefix="" />
            <More label="Comparisons, bandwidth and TLS" isUsed={false}>
              <Inputs
                fields={moreFields}
                table={{ ...terms, bandwidth: exactSize(String(remote?.bandwidth ?? '')) }}
                prefix=""
              />
              <label>
                <input type="checkbox" name="allow_http" />
                Accept addresses without TLS. The secrets of all users then travel in plain text.
              </label>
            </More>
          </Form>
        )}
      </When>
    </Dialog>
  );
}

function requestOf(field: (name: string) => string): PairRequest {
  const typed = (key: string): string => field(key).trim();
  const bandwidth = typed('bandwidth') === '' ? null : parseBytes(typed('bandwidth').replace(/\/s$/, ''));
  if (bandwidth === undefined) throw new Error('The limit must be a size such as 50 MB.');
  const expiryDays = parseExpiryDays(typed('expire_versions') || 'off');
  if (Number.isNaN(expiryDays))
    throw new Error('The age of old versions must be whole days such as 7d, or off.');
  return {
    own_name: typed('own_name'),
    own_endpoint: typed('own_endpoint'),
    own_ca: typed('own_ca') === 'system' ? null : typed('own_ca') || undefined,
    name: typed('name'),
    endpoint: typed('endpoint'),
    ca: typed('ca') || null,
    access_key_id: typed('access_key_id'),
    secret_access_key: field('secret_access_key'),
    allow_http: field('allow_http') !== '',
    delete_versions: field('delete_versions') !== '',
    read_through: field('read_through') !== '',
    compare_interval_seconds: secondsOf(typed('compare')),
    compare_sample: shareOf(typed('sample')),
    expire_versions_days: expiryDays,
    bandwidth,
  };
}

function secondsOf(text: string): number | undefined {
  if (text === '') return undefined;
  if (text === 'off') return 0;
  const [, count, unit = ''] = /^(\d+) ?([dhms])$/.exec(text) ?? [];
  const unitMs = unitsMs[unit];
  if (unitMs === undefined)
    throw new Error('The time between comparisons must be such as 12h or 7d, or off.');
  return (Number(count) * unitMs) / 1000;
}

function shareOf(text: string): number | undefined {
  if (text === '') return undefined;
  const percent = Number(/^(\d+(?:\.\d+)?) ?%$/.exec(text)?.[1]);
  if (!(percent <= 100)) throw new Error('The share of versions must be from 0% to 100%.');
  return percent / 100;
}
