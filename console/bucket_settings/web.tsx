/** Settings for browsers: CORS and the website. */
import type { VNode } from 'preact';
import type { WebsiteHost } from '../../admin/account/offers_api.ts';
import { counted } from '../ui/format.ts';
import { useLoaded } from '../ui/hooks.ts';
import { When } from '../ui/loaded.tsx';
import { hrefOf } from '../ui/route.ts';
import { Checks, Choice, Each, Either, inside, Text, Texts, type At } from './fields.tsx';
import { More, Select } from './inputs.tsx';
import { xmlSetting, type FormProps, type Target } from './setting.tsx';
import { childrenOf, element, find, textAt, type Xml } from '../api/xml.ts';

const methods = [
  ['GET', 'Read (GET)'],
  ['HEAD', 'Read headers (HEAD)'],
  ['PUT', 'Upload (PUT)'],
  ['POST', 'Upload by form or in parts (POST)'],
  ['DELETE', 'Delete (DELETE)'],
] as const;

export const cors = xmlSetting({
  title: 'Requests from other sites (CORS)',
  hint: 'Lets scripts of other websites call this bucket from a browser. They still need a key, a signed link or public access.',
  rights: ['s3:GetBucketCORS', 's3:PutBucketCORS'],
  subresource: 'cors',
  root: 'CORSConfiguration',
  absent: 'NoSuchCORSConfiguration',
  removal: 'DELETE',
  summary({ children }) {
    const origins = new Set(
      children.flatMap((rule) => childrenOf(rule, 'AllowedOrigin')).map(({ text }) => text),
    );
    return children.length === 0
      ? 'No other site may call it'
      : `${counted(children.length, 'rule')} for ${[...origins].join(', ')}`;
  },
  Fields: (at) => (
    <Each
      at={at}
      noun="rule"
      fresh={element('CORSRule', [
        element('AllowedOrigin'),
        element('AllowedMethod', 'GET'),
        element('AllowedMethod', 'HEAD'),
        element('AllowedHeader', '*'),
      ])}
    >
      {(rule) => (
        <>
          <Texts
            at={rule}
            name="AllowedOrigin"
            label="Sites (origins); * stands for any text"
            noun="site"
            placeholder="https://app.example.com"
          />
          <Checks at={rule} name="AllowedMethod" label="They may" options={methods} />
          <Texts
            at={rule}
            name="AllowedHeader"
            label="Headers that they may send"
            noun="request header"
            placeholder="*"
          />
          <Texts
            at={rule}
            name="ExposeHeader"
            label="Headers that they may read"
            noun="response header"
            placeholder="ETag"
          />
          <div class="pair">
            <Text
              at={rule}
              path="MaxAgeSeconds"
              label="Cache for (seconds)"
              kind="number"
              placeholder="Optional"
            />
            <Text at={rule} path="ID" label="Name" placeholder="Optional" />
          </div>
        </>
      )}
    </Each>
  ),
});

const protocols = [
  ['', 'As in the request'],
  ['https', 'HTTPS'],
  ['http', 'HTTP'],
] as const;
const modes = new Map([
  ['', []],
  ['pages', [element('IndexDocument', [element('Suffix', 'index.html')])]],
  ['redirect', [element('RedirectAllRequestsTo', [element('HostName')])]],
]);

export const website = xmlSetting({
  title: 'Website',
  hint: 'Serves the bucket to browsers as a static website.',
  rights: ['s3:GetBucketWebsite', 's3:PutBucketWebsite, or s3:DeleteBucketWebsite to remove it'],
  subresource: 'website',
  root: 'WebsiteConfiguration',
  absent: 'NoSuchWebsiteConfiguration',
  removal: 'DELETE',
  summary(root) {
    const host = find(root, 'RedirectAllRequestsTo/HostName');
    if (host !== undefined) return `Redirects to ${host.text}`;
    return root.children.length === 0 ? 'Off' : `On, with ${textAt(root, 'IndexDocument/Suffix')}`;
  },
  Fields: WebsiteFields,
});

function WebsiteFields(at: FormProps<Xml>): VNode {
  const { value, target } = at;
  const mode =
    value.children.length === 0
      ? ''
      : find(value, 'RedirectAllRequestsTo') === undefined
        ? 'pages'
        : 'redirect';
  return (
    <>
      <Select
        label="State"
        options={[
          ['', 'Off'],
          ['pages', 'Serve the objects as pages'],
          ['redirect', 'Redirect to another host'],
        ]}
        value={mode}
        onInput={(next) => at.onInput(element(value.name, modes.get(next)))}
      />
      {mode !== '' && <Address {...target} />}
      {mode === 'redirect' && (
        <div class="pair">
          <Text
            at={at}
            path="RedirectAllRequestsTo/HostName"
            label="Host"
            placeholder="www.example.com"
            isRequired
          />
          <Choice at={at} path="RedirectAllRequestsTo/Protocol" label="Protocol" options={protocols} />
        </div>
      )}
      {mode === 'pages' && (
        <>
          <p class="quiet">
            Visitors see only objects that anybody may read. Allow that under{' '}
            <a class="link" href={hrefOf('buckets/settings', { bucket: target.bucket, section: 'public' })}>
              Public access
            </a>
            .
          </p>
          <div class="pair">
            <Text at={at} path="IndexDocument/Suffix" label="Page of a folder (index)" isRequired />
            <Text at={at} path="ErrorDocument/Key" label="Page for errors" placeholder="Optional" />
          </div>
          <More label="Redirects" isUsed={find(value, 'RoutingRules') !== undefined}>
            <Each
              at={inside(at, 'RoutingRules')}
              noun="redirect"
              fresh={element('RoutingRule', [element('Redirect', [element('ReplaceKeyPrefixWith')])])}
            >
              {(rule) => <RedirectFields at={rule} />}
            </Each>
          </More>
        </>
      )}
    </>
  );
}

function Address({ session, bucket }: Target): VNode {
  const loaded = useLoaded(
    () => session.json<WebsiteHost>(`/account/buckets/${encodeURIComponent(bucket)}/website-host`),
    [bucket],
  );
  const { port, tls, url } = session.person.s3;
  return (
    <When loaded={loaded}>
      {({ host }) => {
        if (host === null) {
          return (
            <p class="notice warn">
              This store serves no websites yet. An administrator must set <code>domain</code> under{' '}
              <code>[website]</code> in the config of each gateway.
            </p>
          );
        }
        const address = Object.assign(new URL(url ?? `${tls ? 'https' : 'http'}://host:${port}`), {
          hostname: host,
        });
        return (
          <p class="notice good">
            Its address is <code>{address.origin}</code>
          </p>
        );
      }}
    </When>
  );
}

function RedirectFields({ at }: { readonly at: At }): VNode {
  const redirect = inside(at, 'Redirect');
  const [replacement] = childrenOf(redirect.value, 'ReplaceKeyPrefixWith', 'ReplaceKeyWith');
  return (
    <div class="pair">
      <Text at={at} path="Condition/KeyPrefixEquals" label="If the name begins with" placeholder="Any name" />
      <Text
        at={at}
        path="Condition/HttpErrorCodeReturnedEquals"
        label="If the error is"
        kind="number"
        placeholder="Always"
      />
      <Text at={redirect} path="HostName" label="Go to host" placeholder="The same" />
      <Choice at={redirect} path="Protocol" label="Protocol" options={protocols} />
      <Text at={redirect} path="HttpRedirectCode" label="Status" kind="number" placeholder="301" />
      <Either
        at={redirect}
        label="Replace"
        options={[
          [undefined, 'Nothing'],
          [element('ReplaceKeyPrefixWith'), 'That beginning'],
          [element('ReplaceKeyWith'), 'The whole name'],
        ]}
      />
      {replacement !== undefined && <Text at={redirect} path={replacement.name} label="With" keepsEmpty />}
    </div>
  );
}
