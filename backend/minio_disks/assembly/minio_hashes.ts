// HighwayHash-256 and SipHash-2-4, as described in "Fast keyed hash/pseudo-random function using SIMD multiply and
// permute" (Alakuijala, Cox, Wassenberg) and "SipHash: a fast short-input PRF" (Aumasson, Bernstein).
//
// Linear memory: the key at KEY, the digest at DIGEST, HighwayHash's state at STATE, and the input from WINDOW.

const KEY: usize = 1024;
const DIGEST: usize = 1056;
const PACKET: usize = 1088;
/** Four vectors of 32 bytes. */
const STATE: usize = 1152;
const V0: usize = STATE;
const V1: usize = STATE + 32;
const MUL0: usize = STATE + 64;
const MUL1: usize = STATE + 96;
const WINDOW: usize = 65536;

export function begin(): void {
  v128.store(MUL0, i64x2(0xdbe6d5d5fe4cce2f, 0xa4093822299f31d0));
  v128.store(MUL0 + 16, i64x2(0x13198a2e03707344, 0x243f6a8885a308d3));
  v128.store(MUL1, i64x2(0x3bd39e10cb0ef593, 0xc0acf169b5f18a8c));
  v128.store(MUL1 + 16, i64x2(0xbe5466cf34e90c6c, 0x452821e638d01377));
  for (let at: usize = 0; at < 32; at += 8) {
    const key = load<u64>(KEY + at);
    store<u64>(V0 + at, load<u64>(MUL0 + at) ^ key);
    store<u64>(V1 + at, load<u64>(MUL1 + at) ^ rotl<u64>(key, 32));
  }
}

/** Hashes bytes of the window. Only the last call for an input may have a length that is no multiple of 32. */
export function update(length: usize): void {
  const rest = length & 31;
  const tail = WINDOW + length - rest;
  absorb(WINDOW, tail);
  if (rest == 0) return;
  for (let at: usize = 0; at < 32; at += 8) store<u64>(V0 + at, load<u64>(V0 + at) + <u64>rest * 0x100000001);
  for (let at: usize = 0; at < 32; at += 4) store<u32>(V1 + at, rotl<u32>(load<u32>(V1 + at), <u32>rest));
  const odd = rest & 3;
  const words = rest - odd;
  memory.fill(PACKET, 0, 32);
  memory.copy(PACKET, tail, words);
  if (rest >= 16) store<u32>(PACKET + 28, load<u32>(tail + rest - 4));
  else if (odd > 0) {
    store<u8>(PACKET + 16, load<u8>(tail + words));
    store<u8>(PACKET + 17, load<u8>(tail + words + (odd >> 1)));
    store<u8>(PACKET + 18, load<u8>(tail + rest - 1));
  }
  absorb(PACKET, PACKET + 32);
}

export function finish(): void {
  for (let round = 0; round < 10; round++) {
    for (let at: usize = 0; at < 32; at += 8)
      store<u64>(PACKET + at, rotl<u64>(load<u64>(V0 + (at ^ 16)), 32));
    absorb(PACKET, PACKET + 32);
  }
  for (let at: usize = 0; at < 32; at += 16) {
    const a0 = load<u64>(V0 + at) + load<u64>(MUL0 + at);
    const a1 = load<u64>(V0 + at + 8) + load<u64>(MUL0 + at + 8);
    const a2 = load<u64>(V1 + at) + load<u64>(MUL1 + at);
    const a3 = (load<u64>(V1 + at + 8) + load<u64>(MUL1 + at + 8)) & 0x3fffffffffffffff;
    store<u64>(DIGEST + at, a0 ^ (a2 << 1) ^ (a2 << 2));
    store<u64>(DIGEST + at + 8, a1 ^ ((a3 << 1) | (a2 >> 63)) ^ ((a3 << 2) | (a2 >> 62)));
  }
}

/** Mixes packets of 32 bytes into the state. Its two halves don't depend on each other, so they take turns. */
function absorb(start: usize, end: usize): void {
  for (let half: usize = 0; half < 32; half += 16) {
    let v0 = v128.load(V0 + half);
    let v1 = v128.load(V1 + half);
    let mul0 = v128.load(MUL0 + half);
    let mul1 = v128.load(MUL1 + half);
    for (let at = start + half; at < end; at += 32) {
      v1 = i64x2.add(v1, i64x2.add(mul0, v128.load(at)));
      mul0 = v128.xor(mul0, lowTimesHigh(v1, v0));
      v0 = i64x2.add(v0, mul1);
      mul1 = v128.xor(mul1, lowTimesHigh(v0, v1));
      v0 = i64x2.add(v0, zipper(v1));
      v1 = i64x2.add(v1, zipper(v0));
    }
    v128.store(V0 + half, v0);
    v128.store(V1 + half, v1);
    v128.store(MUL0 + half, mul0);
    v128.store(MUL1 + half, mul1);
  }
}

function lowTimesHigh(a: v128, b: v128): v128 {
  return i64x2.extmul_low_i32x4_u(i32x4.shuffle(a, a, 0, 2, 0, 2), i32x4.shuffle(b, b, 1, 3, 1, 3));
}

function zipper(v: v128): v128 {
  return i8x16.swizzle(v, i8x16(3, 12, 2, 5, 14, 1, 15, 0, 11, 4, 10, 13, 9, 6, 8, 7));
}

/** Returns the SipHash of bytes of the window, modulo a number. Its key is the first 16 bytes of the window. */
export function sipModulo(length: usize, modulus: u32): u32 {
  const input = WINDOW + 16;
  let a = load<u64>(WINDOW) ^ 0x736f6d6570736575;
  let b = load<u64>(WINDOW + 8) ^ 0x646f72616e646f6d;
  let c = load<u64>(WINDOW) ^ 0x6c7967656e657261;
  let d = load<u64>(WINDOW + 8) ^ 0x7465646279746573;
  memory.fill(input + length, 0, 16);
  store<u8>(input + (length | 7), <u8>length);
  // One more turn, over a word of zeros, is the finalization.
  const last = (length | 7) + 1;
  for (let at: usize = 0; at <= last; at += 8) {
    const word = load<u64>(input + at);
    d ^= word;
    if (at == last) c ^= 0xff;
    for (let round = at == last ? 4 : 2; round > 0; round--) {
      a += b;
      b = rotl<u64>(b, 13) ^ a;
      c += d;
      d = rotl<u64>(d, 16) ^ c;
      a = rotl<u64>(a, 32) + d;
      d = rotl<u64>(d, 21) ^ a;
      c += b;
      b = rotl<u64>(b, 17) ^ c;
      c = rotl<u64>(c, 32);
    }
    a ^= word;
  }
  return <u32>((a ^ b ^ c ^ d) % modulus);
}
