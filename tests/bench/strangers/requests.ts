import { Random } from '../../../base/files/testing/simulated_disk.ts';
import { routes } from '../../../s3/routes.ts';

/** Maximum size of a request with its headers. */
const requestBytes = 64 * 1024;
/** node:http refuses larger headers before they reach the program. */
const maxHeaderBytes = 15 * 1024;

export type Listener = 's3' | 'admin' | 'database';

/** Draws from the random numbers of a seed. */
export class Draw {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = new Random(seed);
  }

  below(limit: number): number {
    return this.#random.below(Math.max(1, Math.floor(limit)));
  }

  of<T>(list: readonly T[]): T {
    return list[this.below(list.length)]!;
  }
}

const units = [
  ...[
    ' ',
    '\t',
    '=',
    '"',
    '*',
    ',',
    '/',
    '?',
    '&',
    ';',
    '%',
    '%41',
    '%25',
    '..',
    '/..',
    '+',
    '-',
    '_',
    ':1',
    '1',
    'a',
  ],
  ...[
    'a=',
    'a=b&',
    ';a="\\',
    'W/',
    '"a",',
    '=?utf-8?q?=41?= ',
    '\\"',
    '${',
    '<![CDATA[',
    '<!--',
    '<a>',
    '<b/>',
    '<a b="',
  ],
  ...['&amp;', '&#x41;', '{"a":', '[', 'x-amz-a;', '\r\n', '--x\r\n', '\u00e9', 'https://', '::', 'S3D', '.'],
] as const;

const headerNames = [
  ...[
    'accept',
    'authorization',
    'content-disposition',
    'content-encoding',
    'content-md5',
    'content-type',
    'cookie',
  ],
  ...[
    'date',
    'if-match',
    'if-modified-since',
    'if-none-match',
    'if-range',
    'origin',
    'range',
    'referer',
    'user-agent',
  ],
  ...['access-control-request-method', 'access-control-request-headers', 'x-amz-acl', 'x-amz-content-sha256'],
  ...[
    'x-amz-copy-source',
    'x-amz-date',
    'x-amz-grant-read',
    'x-amz-meta-a',
    'x-amz-tagging',
    'x-amz-trailer',
  ],
  ...['x-amz-server-side-encryption-customer-key', 'x-amz-object-lock-retain-until-date', 'x-request-id'],
] as const;

const beginnings: Readonly<Record<string, readonly string[]>> = {
  authorization: [
    '',
    'Basic ',
    'Bearer ',
    'AWS4-HMAC-SHA256 Credential=a/20260101/eu-central-1/s3/aws4_request, SignedHeaders=host;',
    'AWS4-HMAC-SHA256 Credential=',
  ],
  'content-type': ['', 'multipart/form-data; boundary=x', 'application/json', 'application/xml'],
  'content-disposition': ['', 'form-data; name="'],
  range: ['', 'bytes='],
  origin: ['https://example.com'],
  'x-amz-content-sha256': ['STREAMING-UNSIGNED-PAYLOAD-TRAILER', 'UNSIGNED-PAYLOAD', ''],
};

/** Text in which one or two units are repeated. */
function repeated(draw: Draw, length: number): string {
  const unit = draw.of(units) + (draw.below(3) === 0 ? draw.of(units) : '');
  return unit.repeat(Math.ceil(length / unit.length)).slice(0, length) + draw.of(['', 'x', '"', '>', ' ']);
}

const otherPaths: Readonly<Record<Exclude<Listener, 's3'>, readonly string[]>> = {
  admin: [
    '/',
    '/health',
    '/metrics',
    '/cluster',
    '/join',
    '/nodes',
    '/users',
    '/objects/b/',
    '/buckets',
    '/browse/b',
    '/console/session',
    '/console/login',
    '/console/sts',
  ],
  database: [
    '/health',
    '/status',
    '/v1/batch',
    '/v1/get/things/',
    '/v1/scan/things',
    '/v1/put/things/',
    '/v1/join',
  ],
};

function target(draw: Draw, listener: Listener): { readonly method: string; readonly path: string } {
  if (listener !== 's3') {
    return {
      method: draw.of(['GET', 'POST', 'PUT', 'DELETE', 'OPTIONS']),
      path: draw.of(otherPaths[listener]),
    };
  }
  const { method, level, query } = draw.of(routes);
  const path = level === 'service' ? '/' : level === 'bucket' ? '/open' : '/open/k';
  return {
    method: draw.below(8) === 0 ? 'OPTIONS' : method,
    path: query.length === 0 ? path : `${path}?${query.map((name) => `${name}=1`).join('&')}`,
  };
}

function headerLines(draw: Draw, roomBytes: number): string {
  let text = '';
  const count = draw.of([0, 1, 2, 5, 1500]);
  for (let i = 0; i < count && text.length < roomBytes; i += 1) {
    const name = count > 100 ? `x-amz-${i}` : draw.of(headerNames);
    const length = count > 100 ? 1 : draw.below(Math.ceil((2 * roomBytes) / count));
    const value = draw.of(beginnings[name] ?? ['']) + repeated(draw, length).replace(/[\r\n]/g, ' ');
    const line = `${name}: ${value}\r\n`;
    if (text.length + line.length <= roomBytes) text += line;
  }
  return text;
}

/** Returns the bytes of one request that isn't signed, or not correctly. Most of it is what parsers find difficult. */
export function strangersRequest(draw: Draw, listener: Listener): Buffer {
  const { method, path } = target(draw, listener);
  const isLong = draw.below(4) === 0;
  const addition = isLong
    ? repeated(draw, draw.below(maxHeaderBytes / 2)).replace(/[\s\u0080-\uffff]/g, '%20')
    : '';
  const line = `${method} ${path}${addition.slice(0, maxHeaderBytes / 2)} HTTP/1.1\r\nHost: localhost\r\n`;
  const headers = line + headerLines(draw, maxHeaderBytes - line.length);
  const hasBody = method !== 'GET' && method !== 'HEAD' && draw.below(4) > 0;
  if (!hasBody) return Buffer.from(`${headers}\r\n`, 'latin1');
  const bodyBytes = requestBytes - headers.length - 100;
  if (draw.below(4) === 0) {
    const pieces = '1\r\na\r\n'.repeat(Math.floor(bodyBytes / 6));
    return Buffer.from(`${headers}Transfer-Encoding: chunked\r\n\r\n${pieces}0\r\n\r\n`, 'latin1');
  }
  const beginning = draw.of([
    '',
    '<Delete>',
    '<Tagging><TagSet>',
    '--x\r\nContent-Disposition: form-data; name="',
    '{"a":',
  ]);
  const body = Buffer.from(beginning + repeated(draw, bodyBytes), 'latin1').subarray(0, bodyBytes);
  const head = Buffer.from(`${headers}Content-Length: ${body.length}\r\n\r\n`, 'latin1');
  return Buffer.concat([head, body]);
}

const longHeader = 13_000;
const longBody = 62_000;
const customerKey = 'x-amz-server-side-encryption-customer';

/** Requests that once kept a process busy, and those to IAM, STS and logins. Random ones would rarely get that far. */
export function knownRequests(): readonly Buffer[] {
  const fill = (unit: string, length: number): string => unit.repeat(Math.floor(length / unit.length));
  const request = (line: string, headers: Readonly<Record<string, string>>, body = ''): Buffer => {
    const all = {
      host: 'localhost',
      ...headers,
      ...(body === '' ? {} : { 'content-length': String(body.length) }),
    };
    const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
    return Buffer.from(`${line} HTTP/1.1\r\n${lines.join('')}\r\n${body}`, 'latin1');
  };
  const preflight = { origin: 'https://x', 'access-control-request-method': 'GET' };
  const form = { 'content-type': 'multipart/form-data; boundary=x' };
  return [
    request('GET /open/k', { range: `bytes=${fill(' ', longHeader)}x` }),
    request('GET /open/k', { range: 'bytes=0-1', 'if-range': `x${fill(' ', longHeader)}"` }),
    request('GET /open/k', {
      [`${customerKey}-algorithm`]: 'AES256',
      [`${customerKey}-key`]: `${fill('=', longHeader)}x`,
      [`${customerKey}-key-md5`]: 'x',
    }),
    request('OPTIONS /open/k', { ...preflight, 'access-control-request-headers': fill('a,', longHeader) }),
    request('PUT /open/k?tagging', {}, fill('<![CDATA[', longBody)),
    request('PUT /open/k?tagging', {}, `<Tagging>${fill('<a/>', longBody)}</Tagging>`),
    request('PUT /open?versioning', {}, `<a>${fill('<a/>', longBody)}</a>`),
    request('POST /open', form, `--x\r\nContent-Disposition: form-data${fill(';a="\\', longBody)}`),
    request(
      'POST /open',
      { ...form, 'x-amz-content-sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' },
      fill('1\r\na\r\n', longBody),
    ),
    ...queryBodies(fill).map((body) => request('POST /', queryForm, body)),
    ...['S3DAAAAAAAAAAAAAAAAA', 'S3TEMPAAAAAAAAAAAAAA'].map((id) =>
      request('POST /', { ...queryForm, ...wrongSignature(id) }, `Action=ListUsers&a=${fill('a', longForm)}`),
    ),
    ...[
      `{"flow":"${fill('A', 16_000)}","query":""}`,
      `{"ldap_name":${fill('[', 8000)}${fill(']', 8000)}}`,
      '{"user_name":"a","account_id":"1","password":"a"}',
    ].map((body) => request('POST /console/session', {}, body)),
  ];
}

/** Calls of IAM and STS may be longer than the other requests here. */
const longForm = 130_000;
const queryForm = { 'content-type': 'application/x-www-form-urlencoded' };

function queryBodies(fill: (unit: string, length: number) => string): string[] {
  const web = 'Action=AssumeRoleWithWebIdentity&RoleSessionName=xx&RoleArn=arn:aws:iam::1:role/r';
  const token = (claims: string): string => `e30.${Buffer.from(claims).toString('base64url')}.AA`;
  return [
    ...['&', 'a&', '+', '%41', '%C3%A9'].map((unit) => `Action=ListUsers&a=${fill(unit, longForm)}`),
    `${web}&WebIdentityToken=${token(`{"iss":"https://a.invalid","a":${fill('[', 7000)}${fill(']', 7000)}}`)}`,
    `${web}${fill('/r', 2000)}!&WebIdentityToken=a`,
    `Action=AssumeRoleWithLDAPIdentity&LDAPUsername=a&LDAPPassword=${fill('a', longForm)}`,
  ];
}

function wrongSignature(accessKeyId: string): Record<string, string> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
  const fields = [
    `Credential=${accessKeyId}/${time.slice(0, 8)}/r/iam/aws4_request`,
    'SignedHeaders=host;x-amz-date;x-amz-security-token',
    `Signature=${'0'.repeat(64)}`,
  ];
  return {
    authorization: `AWS4-HMAC-SHA256 ${fields.join(', ')}`,
    'x-amz-date': time,
    'x-amz-security-token': Buffer.alloc(4608, 1).toString('base64url'),
  };
}
