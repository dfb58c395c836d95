import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { isTemporaryKeyId, TokenSealer, TokenTooLargeError, type TokenContent } from './tokens.ts';

const sealerOf = (byte: number) => new TokenSealer({ clusterSecret: Buffer.alloc(32, byte), randomBytes });
const sealer = sealerOf(1);
const content: TokenContent = {
  source: { kind: 'key', accessKeyId: 'AKIAALICE', fingerprint: 'f' },
  issuedMs: 1000,
  expiresMs: 2000,
  limits: [{ kind: 'key', policy: '{}', arns: [] }],
  tags: [],
  context: {},
};
const session = sealer.seal(content);
const { accessKeyId, token } = session;
const invalid = /token is malformed/;

it('opens a token at another gateway of the cluster', () => {
  expect(sealerOf(1).open(accessKeyId, token)).toEqual({ ...session, content });
  expect(isTemporaryKeyId(accessKeyId)).toBe(true);
  expect(sealer.seal(content).secretAccessKey).not.toBe(session.secretAccessKey);
});

it('refuses a token of another cluster or another key ID', () => {
  expect(() => sealerOf(2).open(accessKeyId, token)).toThrow(invalid);
  expect(() => sealer.open(sealer.seal(content).accessKeyId, token)).toThrow(invalid);
});

it('refuses a token that is altered or cut at any place', () => {
  for (let at = 0; at < token.length; at++) {
    const altered = token.slice(0, at) + (token[at] === 'A' ? 'B' : 'A') + token.slice(at + 1);
    expect(() => sealer.open(accessKeyId, altered)).toThrow(invalid);
    expect(() => sealer.open(accessKeyId, token.slice(0, at))).toThrow(invalid);
  }
  for (const end of ['=', '!', 'AAAA']) expect(() => sealer.open(accessKeyId, token + end)).toThrow(invalid);
});

it.each([randomBytes(6000).toString('base64'), 'a'.repeat(70_000)])(
  'refuses to seal too much (%#)',
  (value) => {
    expect(() => sealer.seal({ ...content, context: { key: [value] } })).toThrow(TokenTooLargeError);
  },
);
