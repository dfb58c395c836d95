import { algorithmRefused, parseFormCredential, wrongScope } from './signature_claim.ts';
import type { Credential, CredentialStore } from './credentials.ts';
import { AuthError, wrongSignature } from './errors.ts';
import { algorithm, equalInConstantTime, signHex, signingKeyFor } from './signature.ts';
import { signOlder } from './signature_v2.ts';
import { parseBasicIso } from './timestamp.ts';

/** Fields of a form by lower-case name. */
export type FormFields = ReadonlyMap<string, string>;

/** The signer of a form and the signed policy. The signature covers nothing else in the form. */
export interface SignedForm {
  readonly credential: Credential;
  /** The decoded policy document. */
  readonly policy: string;
  readonly signedAtMs: number;
  /** Version of the signature. Default: 4. */
  readonly version?: 2;
}

const signatureFields = ['x-amz-algorithm', 'x-amz-credential', 'x-amz-date', 'x-amz-signature'] as const;
const olderFields = ['awsaccesskeyid', 'signature'] as const;
const maxPolicyLength = 32 * 1024;

/**
 * Identifies the signer of a POST form. Returns undefined for a form without policy and
 * signature, which is anonymous.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-authentication-HTTPPOST.html
 * @throws AuthError if a form claims to be signed and its signature isn't valid, or if it has an unsupported
 *   signature version.
 */
export async function authenticateForm(
  fields: FormFields,
  options: {
    readonly credentials: CredentialStore;
    readonly region: string;
    /** Accepts signatures for any region. */
    readonly anyRegion?: boolean;
    /** Whether the form may have signature version 2. Default: false. */
    readonly olderSignatures?: boolean;
  },
): Promise<SignedForm | undefined> {
  const claims = [...signatureFields, ...olderFields, 'policy'].some((name) => fields.has(name));
  if (!claims) return undefined;
  if (olderFields.some((name) => fields.has(name))) {
    if (options.olderSignatures !== true) throw algorithmRefused('form');
    return authenticateOlderForm(fields, options.credentials);
  }
  const given = required(fields, 'x-amz-algorithm');
  if (given !== algorithm) throw algorithmRefused('form');
  const encoded = required(fields, 'policy');
  const date = required(fields, 'x-amz-date');
  const signature = required(fields, 'x-amz-signature');
  const { accessKeyId, scope } = parseFormCredential(required(fields, 'x-amz-credential'));
  const signedAtMs = parseBasicIso(date);
  if (signedAtMs === undefined || date.slice(0, 8) !== scope.date) {
    throw wrongScope('form', 'the date of the form is not that of its credential.');
  }
  if (scope.service !== 's3') throw wrongScope('form', 'the service in the credential scope must be "s3".');
  if (scope.region !== options.region && options.anyRegion !== true) {
    throw wrongScope('form', `the region is wrong; expecting '${options.region}'`, options.region);
  }
  const credential = await signerOf(accessKeyId, fields, options.credentials);
  if (!equalInConstantTime(signHex(signingKeyFor(credential, scope), encoded), signature))
    throw wrongSignature();
  options.credentials.noteUse?.(credential, 's3');
  return { credential, policy: decodePolicy(encoded), signedAtMs };
}

async function authenticateOlderForm(fields: FormFields, credentials: CredentialStore): Promise<SignedForm> {
  const encoded = required(fields, 'policy');
  const signature = required(fields, 'signature');
  const credential = await signerOf(required(fields, 'awsaccesskeyid'), fields, credentials);
  if (!equalInConstantTime(signOlder(credential, encoded), signature)) throw wrongSignature();
  credentials.noteUse?.(credential, 's3');
  // The form doesn't tell when it was signed. For a policy that limits the age of signatures, it is too old.
  return { credential, policy: decodePolicy(encoded), signedAtMs: 0, version: 2 };
}

async function signerOf(
  accessKeyId: string,
  fields: FormFields,
  credentials: CredentialStore,
): Promise<Credential> {
  const credential = await credentials.find(accessKeyId, fields.get('x-amz-security-token'));
  if (credential !== undefined) return credential;
  throw new AuthError(
    'InvalidAccessKeyId',
    'The AWS Access Key Id you provided does not exist in our records.',
  );
}

function decodePolicy(encoded: string): string {
  if (encoded.length > maxPolicyLength || !/^[A-Za-z0-9+/\s]*(?:={1,2}\s*)?$/.test(encoded))
    throw invalidPolicy();
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(Buffer.from(encoded, 'base64'));
  } catch {
    throw invalidPolicy();
  }
}

function invalidPolicy(): AuthError {
  return new AuthError('InvalidArgument', 'The policy of the form is not base64 of UTF-8.', {
    ArgumentName: 'policy',
  });
}

function required(fields: FormFields, name: string): string {
  const value = fields.get(name);
  if (value !== undefined && value !== '') return value;
  throw new AuthError(
    'InvalidArgument',
    `Bucket POST must contain a field named '${name}'. If it is specified, please check the order of the fields.`,
    { ArgumentName: name },
  );
}
