import { createCipheriv, pbkdf2Sync, randomBytes } from 'node:crypto';

/** Seals a body as clients in FIPS mode do: with PBKDF2, which takes far less time than Argon2. */
export function sealQuickly(plain: Buffer, secret: string): Buffer {
  const [salt, nonce] = [randomBytes(32), randomBytes(8)];
  const key = pbkdf2Sync(secret, salt, 8192, 32, 'sha256');
  const encrypt = (number: number, { text, associated }: Record<'text' | 'associated', Buffer>): Buffer => {
    const cipher = createCipheriv('aes-256-gcm', key, Buffer.concat([nonce, Buffer.of(number, 0, 0, 0)]));
    cipher.setAAD(associated);
    return Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  };
  const firstTag = encrypt(0, { text: Buffer.of(), associated: Buffer.of() });
  const pieces = Array.from({ length: Math.ceil(plain.length / 16_384) || 1 }, (_, at) =>
    encrypt(at + 1, {
      text: plain.subarray(at * 16_384, (at + 1) * 16_384),
      associated: Buffer.concat([Buffer.of((at + 1) * 16_384 >= plain.length ? 0x80 : 0), firstTag]),
    }),
  );
  return Buffer.concat([salt, Buffer.of(2), nonce, ...pieces]);
}
