import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { ClientTrust } from '../../admin/account/client_api.ts';
import type { Session } from '../api/session.ts';
import { Code } from '../ui/code.tsx';
import { saveFile } from '../ui/download.ts';
import { readableTime } from '../ui/format.ts';
import { useJson } from '../ui/hooks.ts';
import { Icon } from '../ui/icon.tsx';
import { When } from '../ui/loaded.tsx';
import { Facts, Name } from '../ui/parts.tsx';
import { authorityFile, settingsOf, type Connection } from './client_settings.ts';
import type { MadeKey } from './keeper.ts';

type Place = Pick<Connection, 'bucket' | 'prefix' | 'access'>;

/** Shows a new key's secret. With the `place` that the key is for, it adds the settings of clients. */
export function Secret(props: {
  readonly session: Session;
  readonly made: MadeKey;
  readonly place?: Place;
}): VNode {
  const { session, made, place } = props;
  const { region, s3 } = session.person;
  const direct = new URL(`${s3.tls ? 'https' : 'http'}://${location.hostname}:${s3.port}`).origin;
  // The share dialog remembers an address that the person has corrected.
  const [endpoint, setEndpoint] = useState(
    new URL(localStorage.getItem('s3d.endpoint') ?? s3.url ?? direct).origin,
  );
  const notice = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => notice.current?.focus(), []);
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey, expires } = made;
  const file = { access_key_id: accessKeyId, secret_access_key: secretAccessKey, expires, endpoint, region };
  const changeEndpoint = (input: HTMLInputElement): void => {
    const url = URL.parse(input.value);
    if (url !== null && /^https?:$/.test(url.protocol)) setEndpoint(url.origin);
    else input.value = endpoint;
  };
  return (
    <>
      <p ref={notice} class="notice warn secret" tabIndex={-1}>
        Save the secret now. It is shown only this once.
      </p>
      {made.warnings?.map((warning) => (
        <p class="notice warn sentence">
          <Name text={warning} />
        </p>
      ))}
      <Facts
        rows={[
          ['Access key ID', accessKeyId],
          ['Secret', secretAccessKey],
          ['Expires', expires === undefined ? 'Never' : readableTime(expires)],
        ]}
      />
      <div class="bar">
        <Download
          label="Download the key"
          name={`s3d-key-${accessKeyId}.json`}
          text={`${JSON.stringify({ ...file, bucket: place?.bucket, prefix: place?.prefix }, undefined, 2)}\n`}
        />
        <label class="bar grow key-address">
          S3 address
          <input
            class="grow"
            type="url"
            defaultValue={endpoint}
            onChange={({ currentTarget }) => changeEndpoint(currentTarget)}
          />
        </label>
      </div>
      <Clients
        session={session}
        isProxy={s3.url !== undefined ? endpoint !== direct : new URL(endpoint).port !== new URL(direct).port}
        place={place}
        connection={{ endpoint, region, accessKeyId, secretAccessKey }}
      />
    </>
  );
}

function Clients(props: {
  readonly session: Session;
  readonly isProxy: boolean;
  readonly place: Place | undefined;
  readonly connection: Omit<Connection, keyof Place | 'needsAuthority'>;
}): VNode {
  const { session, isProxy, place, connection } = props;
  const { hostname, protocol } = new URL(connection.endpoint);
  const query = new URLSearchParams({ host: hostname.replace(/^\[|\]$/g, '') }).toString();
  const trust = useJson<ClientTrust>(session, `/account/trust?${query}`);
  const [passesTls, setPassesTls] = useState(false);
  const [client, setClient] = useState('aws-cli');
  return (
    <When loaded={trust}>
      {({ authority, names_host: namesHost }) => {
        const hasAuthority = authority !== undefined && protocol === 'https:';
        const needsAuthority = hasAuthority && (!isProxy || passesTls);
        const all = place === undefined ? [] : settingsOf({ ...connection, ...place, needsAuthority });
        const shown = all.find((one) => one.client === client);
        return (
          <>
            {hasAuthority && isProxy && (
              <label class="bar">
                <input type="checkbox" checked={passesTls} onChange={() => setPassesTls(!passesTls)} />
                <span class="grow">The proxy at this address passes on the store's own certificate</span>
              </label>
            )}
            {needsAuthority && (
              <div class="bar">
                <Download label="Download the certificate" name={authorityFile} text={authority} />
                <small class="grow key-address">
                  Clients need it to trust this store (its CA). Save it as {authorityFile} in the folder where
                  you run them.
                </small>
              </div>
            )}
            {needsAuthority && !namesHost && (
              <p class="notice warn">
                The store's certificate isn't made for "{hostname}", so clients will refuse it. Enter an S3
                address with the host name that the store was set up with.
              </p>
            )}
            {shown !== undefined && (
              <div class="stack">
                <div class="bar choices" role="group" aria-label="Client">
                  {all.map((one) => (
                    <button class="plain" aria-pressed={one === shown} onClick={() => setClient(one.client)}>
                      {one.client}
                    </button>
                  ))}
                </div>
                <p class={shown.text === undefined ? 'notice warn' : 'quiet'}>{shown.hint}</p>
                {shown.warning !== undefined && <p class="notice warn">{shown.warning}</p>}
                {shown.text !== undefined && <Code label={`Settings for ${client}`} text={shown.text} />}
              </div>
            )}
          </>
        );
      }}
    </When>
  );
}

function Download({ label, name, text }: Readonly<Record<'label' | 'name' | 'text', string>>): VNode {
  return (
    <button type="button" onClick={() => saveFile(name, text)}>
      <Icon name="download" />
      {label}
    </button>
  );
}
