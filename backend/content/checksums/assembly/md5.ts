// MD5 (RFC 1321): of one stream, or of eight at once.
//
// Each step of MD5 needs the result of the one before it, so one stream leaves most of a processor idle. `hashEight` keeps
// the same variable of four streams in the lanes of a vector, and takes turns between two such sets of vectors, so that
// one set computes while the other one waits.
//
// A state is the four variables A, B, C and D, 16 bytes in all. The memory from LANES holds for each of the eight
// streams the address of its state and that of its data.

export const LANES: usize = memory.data(64, 16);
/** The 16 words of the current blocks. Each is there eight times, once for each stream. */
const WORDS: usize = memory.data(512, 16);

/** The constants of the 64 steps: the first 32 bits after the point of |sin(step + 1)|. */
const SINES: usize = memory.data<u32>([
  0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501, 0x698098d8,
  0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821, 0xf61e2562, 0xc040b340,
  0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8, 0x21e1cde6, 0xc33707d6, 0xf4d50d87,
  0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a, 0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c,
  0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70, 0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039,
  0xe6db99e5, 0x1fa27cf8, 0xc4ac5665, 0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92,
  0xffeff47d, 0x85845dd1, 0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb,
  0xeb86d391,
]);

/** Continues the state with `blocks` blocks of 64 bytes. */
export function hashOne(state: usize, data: usize, blocks: i32): void {
  let a = load<u32>(state);
  let b = load<u32>(state, 4);
  let c = load<u32>(state, 8);
  let d = load<u32>(state, 12);
  for (let at = data, end = data + ((<usize>blocks) << 6); at < end; at += 64) {
    const a0 = a;
    const b0 = b;
    const c0 = c;
    const d0 = d;
    a = b + rotl<u32>(a + load<u32>(at, 0) + 0xd76aa478 + f1(b, c, d), 7);
    d = a + rotl<u32>(d + load<u32>(at, 4) + 0xe8c7b756 + f1(a, b, c), 12);
    c = d + rotl<u32>(c + load<u32>(at, 8) + 0x242070db + f1(d, a, b), 17);
    b = c + rotl<u32>(b + load<u32>(at, 12) + 0xc1bdceee + f1(c, d, a), 22);
    a = b + rotl<u32>(a + load<u32>(at, 16) + 0xf57c0faf + f1(b, c, d), 7);
    d = a + rotl<u32>(d + load<u32>(at, 20) + 0x4787c62a + f1(a, b, c), 12);
    c = d + rotl<u32>(c + load<u32>(at, 24) + 0xa8304613 + f1(d, a, b), 17);
    b = c + rotl<u32>(b + load<u32>(at, 28) + 0xfd469501 + f1(c, d, a), 22);
    a = b + rotl<u32>(a + load<u32>(at, 32) + 0x698098d8 + f1(b, c, d), 7);
    d = a + rotl<u32>(d + load<u32>(at, 36) + 0x8b44f7af + f1(a, b, c), 12);
    c = d + rotl<u32>(c + load<u32>(at, 40) + 0xffff5bb1 + f1(d, a, b), 17);
    b = c + rotl<u32>(b + load<u32>(at, 44) + 0x895cd7be + f1(c, d, a), 22);
    a = b + rotl<u32>(a + load<u32>(at, 48) + 0x6b901122 + f1(b, c, d), 7);
    d = a + rotl<u32>(d + load<u32>(at, 52) + 0xfd987193 + f1(a, b, c), 12);
    c = d + rotl<u32>(c + load<u32>(at, 56) + 0xa679438e + f1(d, a, b), 17);
    b = c + rotl<u32>(b + load<u32>(at, 60) + 0x49b40821 + f1(c, d, a), 22);
    a = b + rotl<u32>(a + load<u32>(at, 4) + 0xf61e2562 + f2(b, c, d), 5);
    d = a + rotl<u32>(d + load<u32>(at, 24) + 0xc040b340 + f2(a, b, c), 9);
    c = d + rotl<u32>(c + load<u32>(at, 44) + 0x265e5a51 + f2(d, a, b), 14);
    b = c + rotl<u32>(b + load<u32>(at, 0) + 0xe9b6c7aa + f2(c, d, a), 20);
    a = b + rotl<u32>(a + load<u32>(at, 20) + 0xd62f105d + f2(b, c, d), 5);
    d = a + rotl<u32>(d + load<u32>(at, 40) + 0x02441453 + f2(a, b, c), 9);
    c = d + rotl<u32>(c + load<u32>(at, 60) + 0xd8a1e681 + f2(d, a, b), 14);
    b = c + rotl<u32>(b + load<u32>(at, 16) + 0xe7d3fbc8 + f2(c, d, a), 20);
    a = b + rotl<u32>(a + load<u32>(at, 36) + 0x21e1cde6 + f2(b, c, d), 5);
    d = a + rotl<u32>(d + load<u32>(at, 56) + 0xc33707d6 + f2(a, b, c), 9);
    c = d + rotl<u32>(c + load<u32>(at, 12) + 0xf4d50d87 + f2(d, a, b), 14);
    b = c + rotl<u32>(b + load<u32>(at, 32) + 0x455a14ed + f2(c, d, a), 20);
    a = b + rotl<u32>(a + load<u32>(at, 52) + 0xa9e3e905 + f2(b, c, d), 5);
    d = a + rotl<u32>(d + load<u32>(at, 8) + 0xfcefa3f8 + f2(a, b, c), 9);
    c = d + rotl<u32>(c + load<u32>(at, 28) + 0x676f02d9 + f2(d, a, b), 14);
    b = c + rotl<u32>(b + load<u32>(at, 48) + 0x8d2a4c8a + f2(c, d, a), 20);
    a = b + rotl<u32>(a + load<u32>(at, 20) + 0xfffa3942 + f3(b, c, d), 4);
    d = a + rotl<u32>(d + load<u32>(at, 32) + 0x8771f681 + f3(a, b, c), 11);
    c = d + rotl<u32>(c + load<u32>(at, 44) + 0x6d9d6122 + f3(d, a, b), 16);
    b = c + rotl<u32>(b + load<u32>(at, 56) + 0xfde5380c + f3(c, d, a), 23);
    a = b + rotl<u32>(a + load<u32>(at, 4) + 0xa4beea44 + f3(b, c, d), 4);
    d = a + rotl<u32>(d + load<u32>(at, 16) + 0x4bdecfa9 + f3(a, b, c), 11);
    c = d + rotl<u32>(c + load<u32>(at, 28) + 0xf6bb4b60 + f3(d, a, b), 16);
    b = c + rotl<u32>(b + load<u32>(at, 40) + 0xbebfbc70 + f3(c, d, a), 23);
    a = b + rotl<u32>(a + load<u32>(at, 52) + 0x289b7ec6 + f3(b, c, d), 4);
    d = a + rotl<u32>(d + load<u32>(at, 0) + 0xeaa127fa + f3(a, b, c), 11);
    c = d + rotl<u32>(c + load<u32>(at, 12) + 0xd4ef3085 + f3(d, a, b), 16);
    b = c + rotl<u32>(b + load<u32>(at, 24) + 0x04881d05 + f3(c, d, a), 23);
    a = b + rotl<u32>(a + load<u32>(at, 36) + 0xd9d4d039 + f3(b, c, d), 4);
    d = a + rotl<u32>(d + load<u32>(at, 48) + 0xe6db99e5 + f3(a, b, c), 11);
    c = d + rotl<u32>(c + load<u32>(at, 60) + 0x1fa27cf8 + f3(d, a, b), 16);
    b = c + rotl<u32>(b + load<u32>(at, 8) + 0xc4ac5665 + f3(c, d, a), 23);
    a = b + rotl<u32>(a + load<u32>(at, 0) + 0xf4292244 + f4(b, c, d), 6);
    d = a + rotl<u32>(d + load<u32>(at, 28) + 0x432aff97 + f4(a, b, c), 10);
    c = d + rotl<u32>(c + load<u32>(at, 56) + 0xab9423a7 + f4(d, a, b), 15);
    b = c + rotl<u32>(b + load<u32>(at, 20) + 0xfc93a039 + f4(c, d, a), 21);
    a = b + rotl<u32>(a + load<u32>(at, 48) + 0x655b59c3 + f4(b, c, d), 6);
    d = a + rotl<u32>(d + load<u32>(at, 12) + 0x8f0ccc92 + f4(a, b, c), 10);
    c = d + rotl<u32>(c + load<u32>(at, 40) + 0xffeff47d + f4(d, a, b), 15);
    b = c + rotl<u32>(b + load<u32>(at, 4) + 0x85845dd1 + f4(c, d, a), 21);
    a = b + rotl<u32>(a + load<u32>(at, 32) + 0x6fa87e4f + f4(b, c, d), 6);
    d = a + rotl<u32>(d + load<u32>(at, 60) + 0xfe2ce6e0 + f4(a, b, c), 10);
    c = d + rotl<u32>(c + load<u32>(at, 24) + 0xa3014314 + f4(d, a, b), 15);
    b = c + rotl<u32>(b + load<u32>(at, 52) + 0x4e0811a1 + f4(c, d, a), 21);
    a = b + rotl<u32>(a + load<u32>(at, 16) + 0xf7537e82 + f4(b, c, d), 6);
    d = a + rotl<u32>(d + load<u32>(at, 44) + 0xbd3af235 + f4(a, b, c), 10);
    c = d + rotl<u32>(c + load<u32>(at, 8) + 0x2ad7d2bb + f4(d, a, b), 15);
    b = c + rotl<u32>(b + load<u32>(at, 36) + 0xeb86d391 + f4(c, d, a), 21);
    a += a0;
    b += b0;
    c += c0;
    d += d0;
  }
  store<u32>(state, a);
  store<u32>(state, b, 4);
  store<u32>(state, c, 8);
  store<u32>(state, d, 12);
}

function f1(b: u32, c: u32, d: u32): u32 {
  return d ^ (b & (c ^ d));
}

function f2(b: u32, c: u32, d: u32): u32 {
  // The two terms have no bit in common. A sum lets the first be added before the second, which waits for the last step.
  return (d & b) + (c & ~d);
}

function f3(b: u32, c: u32, d: u32): u32 {
  return b ^ c ^ d;
}

function f4(b: u32, c: u32, d: u32): u32 {
  return c ^ (b | ~d);
}

/**
 * Continues the states of all eight streams with `blocks` blocks of 64 bytes each. Variables that end in x belong to the
 * first four streams, those that end in y to the others. The steps are in loops, because V8 runs out of vector registers
 * when all 64 are in a row, which takes nearly twice as long.
 */
export function hashEight(blocks: i32): void {
  gatherStates();
  let ax = v128.load(WORDS, 0);
  let bx = v128.load(WORDS, 32);
  let cx = v128.load(WORDS, 64);
  let dx = v128.load(WORDS, 96);
  let ay = v128.load(WORDS, 16);
  let by = v128.load(WORDS, 48);
  let cy = v128.load(WORDS, 80);
  let dy = v128.load(WORDS, 112);
  let word: usize = 0;
  let sine = i32x4.splat(0);
  for (let at: usize = 0, end = (<usize>blocks) << 6; at < end; at += 64) {
    gatherWords(at);
    const ax0 = ax;
    const bx0 = bx;
    const cx0 = cx;
    const dx0 = dx;
    const ay0 = ay;
    const by0 = by;
    const cy0 = cy;
    const dy0 = dy;
    for (let i: usize = 0; i < 16; i += 4) {
      word = WORDS + (i << 5);
      sine = v128.load32_splat(SINES + (i << 2), 0);
      ax = step(ax, bx, g1(bx, cx, dx), i32x4.add(v128.load(word), sine), 7);
      ay = step(ay, by, g1(by, cy, dy), i32x4.add(v128.load(word, 16), sine), 7);
      word = WORDS + ((i + 1) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 4);
      dx = step(dx, ax, g1(ax, bx, cx), i32x4.add(v128.load(word), sine), 12);
      dy = step(dy, ay, g1(ay, by, cy), i32x4.add(v128.load(word, 16), sine), 12);
      word = WORDS + ((i + 2) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 8);
      cx = step(cx, dx, g1(dx, ax, bx), i32x4.add(v128.load(word), sine), 17);
      cy = step(cy, dy, g1(dy, ay, by), i32x4.add(v128.load(word, 16), sine), 17);
      word = WORDS + ((i + 3) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 12);
      bx = step(bx, cx, g1(cx, dx, ax), i32x4.add(v128.load(word), sine), 22);
      by = step(by, cy, g1(cy, dy, ay), i32x4.add(v128.load(word, 16), sine), 22);
    }
    for (let i: usize = 0; i < 16; i += 4) {
      word = WORDS + (((i * 5 + 1) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 64);
      ax = step(ax, bx, g2(bx, cx, dx), i32x4.add(v128.load(word), sine), 5);
      ay = step(ay, by, g2(by, cy, dy), i32x4.add(v128.load(word, 16), sine), 5);
      word = WORDS + (((i * 5 + 6) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 68);
      dx = step(dx, ax, g2(ax, bx, cx), i32x4.add(v128.load(word), sine), 9);
      dy = step(dy, ay, g2(ay, by, cy), i32x4.add(v128.load(word, 16), sine), 9);
      word = WORDS + (((i * 5 + 11) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 72);
      cx = step(cx, dx, g2(dx, ax, bx), i32x4.add(v128.load(word), sine), 14);
      cy = step(cy, dy, g2(dy, ay, by), i32x4.add(v128.load(word, 16), sine), 14);
      word = WORDS + (((i * 5 + 16) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 76);
      bx = step(bx, cx, g2(cx, dx, ax), i32x4.add(v128.load(word), sine), 20);
      by = step(by, cy, g2(cy, dy, ay), i32x4.add(v128.load(word, 16), sine), 20);
    }
    for (let i: usize = 0; i < 16; i += 4) {
      word = WORDS + (((i * 3 + 5) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 128);
      ax = step(ax, bx, g3(bx, cx, dx), i32x4.add(v128.load(word), sine), 4);
      ay = step(ay, by, g3(by, cy, dy), i32x4.add(v128.load(word, 16), sine), 4);
      word = WORDS + (((i * 3 + 8) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 132);
      dx = step(dx, ax, g3(ax, bx, cx), i32x4.add(v128.load(word), sine), 11);
      dy = step(dy, ay, g3(ay, by, cy), i32x4.add(v128.load(word, 16), sine), 11);
      word = WORDS + (((i * 3 + 11) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 136);
      cx = step(cx, dx, g3(dx, ax, bx), i32x4.add(v128.load(word), sine), 16);
      cy = step(cy, dy, g3(dy, ay, by), i32x4.add(v128.load(word, 16), sine), 16);
      word = WORDS + (((i * 3 + 14) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 140);
      bx = step(bx, cx, g3(cx, dx, ax), i32x4.add(v128.load(word), sine), 23);
      by = step(by, cy, g3(cy, dy, ay), i32x4.add(v128.load(word, 16), sine), 23);
    }
    for (let i: usize = 0; i < 16; i += 4) {
      word = WORDS + (((i * 7) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 192);
      ax = step(ax, bx, g4(bx, cx, dx), i32x4.add(v128.load(word), sine), 6);
      ay = step(ay, by, g4(by, cy, dy), i32x4.add(v128.load(word, 16), sine), 6);
      word = WORDS + (((i * 7 + 7) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 196);
      dx = step(dx, ax, g4(ax, bx, cx), i32x4.add(v128.load(word), sine), 10);
      dy = step(dy, ay, g4(ay, by, cy), i32x4.add(v128.load(word, 16), sine), 10);
      word = WORDS + (((i * 7 + 14) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 200);
      cx = step(cx, dx, g4(dx, ax, bx), i32x4.add(v128.load(word), sine), 15);
      cy = step(cy, dy, g4(dy, ay, by), i32x4.add(v128.load(word, 16), sine), 15);
      word = WORDS + (((i * 7 + 21) & 15) << 5);
      sine = v128.load32_splat(SINES + (i << 2), 204);
      bx = step(bx, cx, g4(cx, dx, ax), i32x4.add(v128.load(word), sine), 21);
      by = step(by, cy, g4(cy, dy, ay), i32x4.add(v128.load(word, 16), sine), 21);
    }
    ax = i32x4.add(ax, ax0);
    bx = i32x4.add(bx, bx0);
    cx = i32x4.add(cx, cx0);
    dx = i32x4.add(dx, dx0);
    ay = i32x4.add(ay, ay0);
    by = i32x4.add(by, by0);
    cy = i32x4.add(cy, cy0);
    dy = i32x4.add(dy, dy0);
  }
  v128.store(WORDS, ax, 0);
  v128.store(WORDS, bx, 32);
  v128.store(WORDS, cx, 64);
  v128.store(WORDS, dx, 96);
  v128.store(WORDS, ay, 16);
  v128.store(WORDS, by, 48);
  v128.store(WORDS, cy, 80);
  v128.store(WORDS, dy, 112);
  returnStates();
}

function step(a: v128, b: v128, f: v128, term: v128, bits: i32): v128 {
  const sum = i32x4.add(i32x4.add(a, term), f);
  return i32x4.add(b, v128.or(i32x4.shl(sum, bits), i32x4.shr_u(sum, 32 - bits)));
}

function g1(b: v128, c: v128, d: v128): v128 {
  return v128.xor(d, v128.and(b, v128.xor(c, d)));
}

function g2(b: v128, c: v128, d: v128): v128 {
  return v128.xor(c, v128.and(d, v128.xor(b, c)));
}

function g3(b: v128, c: v128, d: v128): v128 {
  return v128.xor(v128.xor(b, c), d);
}

function g4(b: v128, c: v128, d: v128): v128 {
  return v128.xor(c, v128.or(b, v128.not(d)));
}

/** Loads the next 64 bytes of each stream from `at`, and stores them word by word. */
function gatherWords(at: usize): void {
  for (let lane: usize = 0; lane < 32; lane += 16) {
    const p0 = <usize>load<u32>(LANES + lane, 32) + at;
    const p1 = <usize>load<u32>(LANES + lane, 36) + at;
    const p2 = <usize>load<u32>(LANES + lane, 40) + at;
    const p3 = <usize>load<u32>(LANES + lane, 44) + at;
    for (let part: usize = 0; part < 64; part += 16) {
      const to = WORDS + lane + (part << 3);
      transpose(p0 + part, p1 + part, p2 + part, p3 + part, to, to + 32, to + 64, to + 96);
    }
  }
}

/** Loads the states, and stores them variable by variable. */
function gatherStates(): void {
  for (let lane: usize = 0; lane < 32; lane += 16) {
    const from = LANES + lane;
    const to = WORDS + lane;
    transpose(
      load<u32>(from),
      load<u32>(from, 4),
      load<u32>(from, 8),
      load<u32>(from, 12),
      to,
      to + 32,
      to + 64,
      to + 96,
    );
  }
}

/** Reverses `gatherStates`. */
function returnStates(): void {
  for (let lane: usize = 0; lane < 32; lane += 16) {
    const from = WORDS + lane;
    const to = LANES + lane;
    transpose(
      from,
      from + 32,
      from + 64,
      from + 96,
      load<u32>(to),
      load<u32>(to, 4),
      load<u32>(to, 8),
      load<u32>(to, 12),
    );
  }
}

/** Stores the first words of the four vectors `from0` to `from3` together at `to0`, the second words at `to1`, and so on. */
function transpose(
  from0: usize,
  from1: usize,
  from2: usize,
  from3: usize,
  to0: usize,
  to1: usize,
  to2: usize,
  to3: usize,
): void {
  const row0 = v128.load(from0);
  const row1 = v128.load(from1);
  const row2 = v128.load(from2);
  const row3 = v128.load(from3);
  const low01 = v128.shuffle<i32>(row0, row1, 0, 4, 1, 5);
  const low23 = v128.shuffle<i32>(row2, row3, 0, 4, 1, 5);
  const high01 = v128.shuffle<i32>(row0, row1, 2, 6, 3, 7);
  const high23 = v128.shuffle<i32>(row2, row3, 2, 6, 3, 7);
  v128.store(to0, v128.shuffle<i64>(low01, low23, 0, 2));
  v128.store(to1, v128.shuffle<i64>(low01, low23, 1, 3));
  v128.store(to2, v128.shuffle<i64>(high01, high23, 0, 2));
  v128.store(to3, v128.shuffle<i64>(high01, high23, 1, 3));
}
