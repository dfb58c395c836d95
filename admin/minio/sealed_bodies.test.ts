import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { SealedBodies } from './sealed_bodies.ts';
import { sealQuickly } from './testing/seal_quickly.ts';

const caller = { secretAccessKey: 'a-secret', accountId: '1', displayName: 'ann' };
const plain = randomBytes(2 * 16_384);
const sealed = sealQuickly(plain, caller.secretAccessKey);

it('opens a body of several pieces, and refuses one that is cut or has another secret', async () => {
  const bodies = new SealedBodies();
  expect((await bodies.open(sealed, caller)).equals(plain)).toBe(true);
  for (const length of [0, 41, 57, 41 + 16_400, 41 + 16_405, sealed.length - 1])
    await expect(bodies.open(sealed.subarray(0, length), caller)).rejects.toMatchObject({ status: 400 });
  await expect(bodies.open(sealed, { ...caller, secretAccessKey: 'other' })).rejects.toMatchObject({
    status: 400,
  });
});

it('gives each answer a nonce of its own', async () => {
  const bodies = new SealedBodies();
  const [one, other] = [(await bodies.sealer(caller))(plain), (await bodies.sealer(caller))(plain)];
  expect(one.subarray(33, 41)).not.toEqual(other.subarray(33, 41));
  expect((await bodies.open(other, caller)).equals(plain)).toBe(true);
});

it("leaves room in its queue for others when one user's calls fill their share", async () => {
  const bodies = new SealedBodies();
  const callers = [...Array<typeof caller>(17).fill(caller), { ...caller, displayName: 'bob' }];
  const results = await Promise.allSettled(callers.map((one) => bodies.open(sealed, one)));
  expect(results.flatMap(({ status }, at) => (status === 'rejected' ? [at] : []))).toEqual([16]);
});
