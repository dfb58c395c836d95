/** Session tokens. README.md has their format. */
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { z } from 'zod';
import type { Credential } from '../../auth/credentials.ts';
import { AuthError } from '../../auth/errors.ts';
import { ownText } from '../../base/files/text_file.ts';
import { externalIdentity, type User } from '../store/entities.ts';
import { base32 } from '../store/key_pair.ts';

/** Most characters of a token. With the rest of a presigned URL, it fits into the 8 KiB that proxies allow for a line. */
export const maxTokenLength = 6144;
const maxContentBytes = 64 * 1024;
const version = 1;
const saltBytes = 16;
const tagBytes = 16;
/** Each token has a key of its own, so the nonce needn't differ. */
const nonce = Buffer.alloc(12);

/** Unknown fields are refused, because a field of a later version may take rights away. */
const record = z.strictObject;
const texts = z.array(z.string()).readonly();

/** The ID tells an entity from a later one of the same name. */
const entityRef = record({ accountId: z.string(), name: z.string(), id: z.string() });
/** `fingerprint` tells a key from a later one with the same ID. */
const keySource = record({ kind: z.literal('key'), accessKeyId: z.string(), fingerprint: z.string() });

const passwordSource = record({ kind: z.literal('password'), user: entityRef, fingerprint: z.string() });

const roleOrigin = z.discriminatedUnion('kind', [
  keySource,
  passwordSource,
  /** A provider in the config. */
  record({ kind: z.literal('configured'), provider: z.string(), accountId: z.string() }),
  /** An OIDC provider of the IAM API. */
  record({ kind: z.literal('provider'), provider: entityRef }),
]);

const source = z.discriminatedUnion('kind', [
  keySource,
  passwordSource,
  record({ kind: z.literal('external'), accountId: z.string(), identity: externalIdentity }),
  record({
    kind: z.literal('role'),
    role: entityRef,
    sessionName: z.string(),
    /** The session ends with its origin, and with each of the roles through which this one was reached. */
    origin: roleOrigin,
    earlierRoles: z.array(entityRef).readonly(),
  }),
]);

/** The session policies of one request to STS. `kind` is that of the credential's `Limit`. */
const sessionLimit = record({ kind: z.enum(['key', 'session']), policy: z.string().optional(), arns: texts });
const sessionTag = record({ key: z.string(), value: z.string(), isTransitive: z.boolean() });

const content = record({
  source,
  issuedMs: z.number(),
  expiresMs: z.number(),
  limits: z.array(sessionLimit).readonly(),
  tags: z.array(sessionTag).readonly(),
  /** Values of further condition keys, by their names in lower case. */
  context: z.record(z.string(), texts).readonly(),
});

export type EntityRef = z.output<typeof entityRef>;
export type KeySource = z.output<typeof keySource>;
export type PasswordSource = z.output<typeof passwordSource>;
export type RoleOrigin = z.output<typeof roleOrigin>;
export type TokenSource = z.output<typeof source>;
export type SessionLimit = z.output<typeof sessionLimit>;
export type SessionTag = z.output<typeof sessionTag>;
export type TokenContent = Readonly<z.output<typeof content>>;

/** Temporary credentials. The secret and the token are shown only to the caller who asked for them. */
export interface Session {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly token: string;
  readonly content: TokenContent;
}

export class TokenTooLargeError extends Error {
  override readonly name = 'TokenTooLargeError';
  override readonly message = `The session policies, tags and claims don't fit into a token of ${maxTokenLength} characters.`;
}

export function isTemporaryKeyId(accessKeyId: string): boolean {
  return /^S3TEMP[A-Z2-7]{14}$/.test(accessKeyId);
}

export function refOf({ accountId, name, id }: EntityRef): EntityRef {
  return { accountId, name, id };
}

/** Seals and opens tokens with keys that are derived from the cluster secret, so every gateway opens those of all others. */
export class TokenSealer {
  readonly #tokenKey: Buffer;
  readonly #fingerprintKey: Buffer;
  readonly #randomBytes: (length: number) => Uint8Array;

  constructor(options: {
    readonly clusterSecret: Uint8Array;
    readonly randomBytes: (length: number) => Uint8Array;
  }) {
    const derive = (use: string): Buffer => createHmac('sha256', options.clusterSecret).update(use).digest();
    this.#tokenKey = derive('s3d session tokens v1');
    this.#fingerprintKey = derive('s3d session fingerprints v1');
    this.#randomBytes = options.randomBytes;
  }

  /** @throws TokenTooLargeError */
  seal(fields: TokenContent): Session {
    const checked = content.parse(fields);
    const plain = Buffer.from(JSON.stringify(checked));
    if (plain.length > maxContentBytes) throw new TokenTooLargeError();
    const accessKeyId = `S3TEMP${base32(this.#randomBytes(14))}`;
    const head = Buffer.concat([Uint8Array.of(version), this.#randomBytes(saltBytes)]);
    const { key, secretAccessKey } = this.#keysOf(head, accessKeyId);
    const cipher = createCipheriv('aes-256-gcm', key, nonce);
    const sealed = [head, cipher.update(deflateRawSync(plain)), cipher.final(), cipher.getAuthTag()];
    const token = Buffer.concat(sealed).toString('base64url');
    if (token.length > maxTokenLength) throw new TokenTooLargeError();
    return { accessKeyId, secretAccessKey, token, content: checked };
  }

  /**
   * Opens a token that this cluster issued with this access key ID. Its expiry and its source aren't checked.
   * @throws AuthError InvalidToken
   */
  open(accessKeyId: string, token: string): Session {
    if (token.length > maxTokenLength) throw invalidToken();
    const bytes = Buffer.from(token, 'base64url');
    const headBytes = 1 + saltBytes;
    // Node skips characters that aren't base64, which would give one token many spellings.
    if (bytes.length <= headBytes + tagBytes || bytes[0] !== version || bytes.toString('base64url') !== token)
      throw invalidToken();
    const { key, secretAccessKey } = this.#keysOf(bytes.subarray(0, headBytes), accessKeyId);
    const decipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(bytes.subarray(-tagBytes));
    const packed = decipher.update(bytes.subarray(headBytes, -tagBytes));
    try {
      decipher.final();
    } catch {
      // The cipher's error says only that the tag doesn't match.
      throw invalidToken();
    }
    const parsed = content.safeParse(JSON.parse(ownText(inflateRawSync(packed))));
    if (!parsed.success) throw invalidToken();
    return { accessKeyId, secretAccessKey, token, content: parsed.data };
  }

  keySource({ accessKeyId, accountId, secretAccessKey, incarnation = '' }: Credential): KeySource {
    return {
      kind: 'key',
      accessKeyId,
      fingerprint: this.#fingerprint([accountId, secretAccessKey, incarnation]),
    };
  }

  passwordSource(user: User): PasswordSource {
    return {
      kind: 'password',
      user: refOf(user),
      fingerprint: this.#fingerprint([user.id, user.loginProfile?.hash ?? '']),
    };
  }

  /** Returns a short text that changes with each of the values, and reveals none of them. */
  #fingerprint(values: readonly string[]): string {
    const digest = createHmac('sha256', this.#fingerprintKey).update(JSON.stringify(values)).digest();
    return digest.toString('base64url', 0, 12);
  }

  #keysOf(head: Uint8Array, accessKeyId: string): { key: Buffer; secretAccessKey: string } {
    const bytes = createHmac('sha512', this.#tokenKey).update(head).update(accessKeyId).digest();
    return { key: bytes.subarray(0, 32), secretAccessKey: bytes.toString('base64', 32, 62) };
  }
}

function invalidToken(): AuthError {
  return new AuthError('InvalidToken', 'The provided token is malformed or otherwise invalid.');
}
