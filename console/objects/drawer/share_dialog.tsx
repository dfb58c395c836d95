import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { ObjectName } from '../../api/s3.ts';
import type { Link } from '../../../admin/console/api.ts';
import { encodePath } from '../../api/url_path.ts';
import type { Session } from '../../api/session.ts';
import { LoadedPublicNotice } from '../../buckets/marks.tsx';
import { isBelowAny, useBucket } from '../../buckets/summary.ts';
import { Code, copyText } from '../../ui/code.tsx';
import { Dialog, Form } from '../../ui/dialog.tsx';
import { readableTime } from '../../ui/format.ts';

const storageKey = 's3d.endpoint';
const lifetimes = { '1 hour': 3600, '12 hours': 43_200, '1 day': 86_400, '7 days': 604_800 };

/** Creates a link with which anybody can read an object until it expires. */
export function ShareDialog(props: {
  readonly session: Session;
  readonly object: ObjectName;
  readonly onClose: () => void;
}): VNode {
  const { session, object } = props;
  const [link, setLink] = useState<Link>();
  const { tls, port, url } = session.person.s3;
  const endpoint =
    localStorage.getItem(storageKey) ?? url ?? `${tls ? 'https' : 'http'}://${location.hostname}:${port}`;
  const create = async (field: (name: string) => string): Promise<void> => {
    const body = JSON.stringify({
      bucket: object.bucket,
      key: object.key,
      version_id: object.versionId,
      endpoint: field('endpoint'),
      expires_s: Number(field('lifetime')),
    });
    setLink(await session.json<Link>('/console/share', { method: 'POST', body }));
    if (field('endpoint') !== endpoint) localStorage.setItem(storageKey, field('endpoint'));
  };
  const summary = useBucket(session, object.bucket).value;
  const isPublic = object.versionId === undefined && isBelowAny(object.key, summary?.public_prefixes ?? []);
  const address = `${endpoint.replace(/\/$/, '')}/${encodePath(`${object.bucket}/${object.key}`)}`;
  return (
    <Dialog title="Share a link" onClose={props.onClose}>
      {isPublic ? (
        <>
          <p class="notice warn">This object is in a public place, so it needs no link that expires.</p>
          <Code label="Public address" text={address} />
        </>
      ) : (
        <LoadedPublicNotice summary={summary} />
      )}
      {link === undefined ? (
        <Form verb="Create link" onSubmit={create}>
          <label>
            Expires after
            <select name="lifetime" autofocus>
              {Object.entries(lifetimes).map(([label, seconds]) => (
                <option value={seconds}>{label}</option>
              ))}
            </select>
          </label>
          <label>
            S3 address
            <input name="endpoint" type="url" required defaultValue={endpoint} />
          </label>
          <small>Change the address if recipients reach the store through a proxy.</small>
        </Form>
      ) : (
        <CreatedLink {...link} />
      )}
    </Dialog>
  );
}

function CreatedLink({ url, expires, shortened }: Link): VNode {
  const [isCopied, setCopied] = useState(false);
  return (
    <Form verb={isCopied ? 'Copied' : 'Copy'} onSubmit={() => copyText(url).then(() => setCopied(true))}>
      <label>
        Link
        <input readOnly value={url} onFocus={(event) => event.currentTarget.select()} />
      </label>
      <small>Anybody with this link can read the object until {readableTime(expires)}.</small>
      {shortened && (
        <p class="notice warn">
          The link expires earlier than you chose, because it can't outlive the session or key that made it.
        </p>
      )}
    </Form>
  );
}
