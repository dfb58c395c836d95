/**
 * Renews the certificates of the pods that end within `DAYS_BEFORE` days. Keys and names stay, so this needs no key of a
 * pod, and the result is no secret. It goes into the ConfigMap at `CONFIG_MAP_PATH`, whose content Helm doesn't manage.
 * The argument is the folder with the mounts `ca`, `issued`, `renewed` and `account`.
 */
import { createHash, randomBytes, sign, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';

const dayMs = 86_400_000;
const lifetimeDays = 730;
/** A certificate begins in the past, for machines whose clocks are slow. */
const leewayDays = 30;
/** All clients need a new CA, which takes time. */
const caWarningDays = 365;
const tags = { integer: 0x02, bitString: 0x03, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 };

const folder = process.argv[2] ?? '';
const nowMs = Date.now();
const authority = new X509Certificate(read('ca', 'ca.pem'));
const renewed = certificatesIn('renewed');
const changes: Record<string, string | null> = {};

// Renewals of earlier certificates stay until they end, because `helm rollback` may bring their keys back.
for (const [name, pem] of renewed) if (daysLeft(new X509Certificate(pem)) < 0) changes[name] = null;
for (const [file, issued] of certificatesIn('issued')) {
  // certificate.sh computes the same name.
  const name = file.replace(/pem$/, `${createHash('sha256').update(issued).digest('hex').slice(0, 16)}.pem`);
  const days = daysLeft(new X509Certificate(renewed.get(name) ?? issued));
  if (days < Number(process.env['DAYS_BEFORE'])) changes[name] = renew(file, issued);
}
if (Object.keys(changes).length > 0) await store(changes);
process.stdout.write(`renewed ${Object.values(changes).filter(Boolean).length} certificates\n`);

if (daysLeft(authority) < caWarningDays) {
  process.stderr.write(
    `the CA expires at ${authority.validToDate.toISOString()}, and then no pod or client can connect; ` +
      'replace it as "Helm chart" in docs/reference/packages.md says\n',
  );
  process.exitCode = 1;
}

function read(mount: string, file: string): string {
  return readFileSync(join(folder, mount, file), 'utf8');
}

function certificatesIn(mount: string): Map<string, string> {
  const files = readdirSync(join(folder, mount)).filter((file) => file.endsWith('.pem'));
  return new Map(files.map((file) => [file, read(mount, file)]));
}

function daysLeft(certificate: X509Certificate): number {
  return (certificate.validToDate.getTime() - nowMs) / dayMs;
}

/** Signs a certificate again, with another serial number and validity. RFC 5280, section 4.1, has the order of the fields. */
function renew(file: string, pem: string): string {
  const old = new X509Certificate(pem);
  if (!old.verify(authority.publicKey))
    throw new Error(`${file} is from another CA; renew it there, and set renewal.enabled=false`);
  const [content, algorithm] = fieldsOf(old.raw) as [Buffer, Buffer];
  const fields = fieldsOf(content);
  fields[1] = encode(tags.integer, Buffer.of(0x40), randomBytes(15));
  fields[4] = encode(tags.sequence, timeIn(-leewayDays), timeIn(lifetimeDays));
  const signed = encode(tags.sequence, ...fields);
  const signature = encode(tags.bitString, Buffer.of(0), sign('sha256', signed, read('ca', 'ca.key')));
  const next = new X509Certificate(encode(tags.sequence, signed, algorithm, signature));
  if (!next.verify(authority.publicKey))
    throw new Error(
      `the renewal of ${file} is not valid; the CA must have its own key, and sign with SHA-256`,
    );
  return next.toString();
}

/** Returns the elements of a DER sequence, each with its header. */
function fieldsOf(sequence: Buffer): Buffer[] {
  const boundsAt = (at: number): { start: number; end: number } => {
    const first = sequence.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    return { start, end: start + (lengthBytes === 0 ? first : sequence.readUIntBE(at + 2, lengthBytes)) };
  };
  const fields: Buffer[] = [];
  for (let at = boundsAt(0).start; at < sequence.length; at = boundsAt(at).end)
    fields.push(sequence.subarray(at, boundsAt(at).end));
  return fields;
}

/** Returns a DER element. */
function encode(tag: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const digits: number[] = [];
  for (let rest = body.length; rest > 0; rest >>= 8) digits.unshift(rest & 0xff);
  const length = body.length < 0x80 ? [body.length] : [0x80 + digits.length, ...digits];
  return Buffer.concat([Buffer.of(tag, ...length), body]);
}

function timeIn(days: number): Buffer {
  const date = new Date(nowMs + days * dayMs);
  const digits = date.toISOString().replaceAll(/[-:T]|\.\d+/g, '');
  return date.getUTCFullYear() < 2050
    ? encode(tags.utcTime, Buffer.from(digits.slice(2)))
    : encode(tags.generalizedTime, Buffer.from(digits));
}

/** Changes entries of the ConfigMap. Null removes one. */
async function store(data: Readonly<Record<string, string | null>>): Promise<void> {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, CONFIG_MAP_PATH: path } = process.env;
  const headers = {
    authorization: `Bearer ${read('account', 'token')}`,
    'content-type': 'application/merge-patch+json',
  };
  const ca = read('account', 'ca.crt');
  const call = request({
    method: 'PATCH',
    host,
    port,
    path,
    headers,
    ca,
    signal: AbortSignal.timeout(60_000),
  });
  const [response] = (await once(call.end(JSON.stringify({ data })), 'response')) as [IncomingMessage];
  const answer = await text(response);
  if (response.statusCode !== 200) throw new Error(`Kubernetes refused the certificates: ${answer}`);
}
