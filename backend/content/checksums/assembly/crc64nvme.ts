// CRC-64/NVME, reflected polynomial P = 0x9A6C9329AC4BC9B5.
//
// Long inputs are shortened first, which takes no table lookups. P divides a polynomial with only nine terms:
//
//   x^2025 + x^654 + x^588 + x^513 + x^330 + x^304 + x^284 + x^40 + 1
//
// Squaring a polynomial over GF(2) doubles its exponents, so P also divides the same polynomial in x^8, whose exponents
// count bytes. Any byte can therefore be cleared if it is XORed into the bytes 1371, 1437, 1512, 1695, 1721, 1741, 1985
// and 2025 places after it: the CRC stays the same. All of these are so far away that whole vectors are cleared at once.
// The last 2025 bytes go through lookup tables, 16 bytes at a time ("slicing by 16").
//
// Linear memory: sixteen tables of 256 u64 from TABLES, the rest of a long input from REST, 2025 zero bytes before
// WINDOW, then the input. The module is compiled twice, with and without SIMD.

const POLYNOMIAL: u64 = 0x9a6c9329ac4bc9b5;
const TABLES: usize = 1024;
const REST: usize = 40960;
const WINDOW: usize = 65536;
/** Distance in bytes to the last place that a cleared byte is XORed into. */
const REACH: usize = 2025;
/** Shorter inputs only go through the tables, because what the other way leaves over is nearly as long. */
const LONG_BYTES: i32 = 4096;

/** Fills the lookup tables. Call it once after the module was instantiated. */
export function prepare(): void {
  for (let i: u32 = 0; i < 256; i++) {
    let crc: u64 = i;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >> 1) ^ POLYNOMIAL : crc >> 1;
    store<u64>(TABLES + ((<usize>i) << 3), crc);
  }
  for (let i: u32 = 0; i < 256; i++) {
    let crc = load<u64>(TABLES + ((<usize>i) << 3));
    for (let t: usize = 1; t < 16; t++) {
      crc = load<u64>(TABLES + ((<usize>(crc & 255)) << 3)) ^ (crc >> 8);
      store<u64>(TABLES + (t << 11) + ((<usize>i) << 3), crc);
    }
  }
}

/**
 * Continues a CRC with the first `length` bytes of the input window, which are overwritten. `state` and the result are
 * the CRC register before and after these bytes, without the final XOR.
 */
export function update(state: u64, length: i32): u64 {
  const end = WINDOW + <usize>length;
  if (length < LONG_BYTES) return lookUp(state, WINDOW, end);
  store<u64>(WINDOW, load<u64>(WINDOW) ^ state);
  const rest = WINDOW + ((<usize>length - REACH) & ~15);
  for (let at = WINDOW; at < rest; at += 16) addCleared(at, at);
  // The rest isn't cleared, so it moves away and leaves zeros for the reads of `addCleared`.
  const restBytes = end - rest;
  memory.copy(REST, rest, restBytes);
  memory.fill(rest, 0, restBytes);
  for (let i: usize = 0; i < restBytes; i += 16) addCleared(REST + i, rest + i);
  return lookUp(0, REST, REST + restBytes);
}

/** XORs into the 16 bytes at `target` what cleared bytes add to the 16 bytes at `place` of the input. */
function addCleared(target: usize, place: usize): void {
  const from = place - REACH;
  if (ASC_FEATURE_SIMD) {
    const near = v128.xor(
      v128.xor(v128.load(from, REACH - 1371), v128.load(from, REACH - 1437)),
      v128.xor(v128.load(from, REACH - 1512), v128.load(from, REACH - 1695)),
    );
    const far = v128.xor(
      v128.xor(v128.load(from, REACH - 1721), v128.load(from, REACH - 1741)),
      v128.xor(v128.load(from, REACH - 1985), v128.load(from)),
    );
    v128.store(target, v128.xor(v128.load(target), v128.xor(near, far)));
  } else {
    store<u64>(target, load<u64>(target) ^ cleared(from));
    store<u64>(target, load<u64>(target, 8) ^ cleared(from + 8), 8);
  }
}

function cleared(from: usize): u64 {
  return (
    load<u64>(from, REACH - 1371) ^
    load<u64>(from, REACH - 1437) ^
    load<u64>(from, REACH - 1512) ^
    load<u64>(from, REACH - 1695) ^
    load<u64>(from, REACH - 1721) ^
    load<u64>(from, REACH - 1741) ^
    load<u64>(from, REACH - 1985) ^
    load<u64>(from)
  );
}

function entry(table: usize, byte: u64): u64 {
  return load<u64>(TABLES + (table << 11) + ((<usize>(byte & 255)) << 3));
}

/** Continues a CRC with the bytes from `from` to `end` by means of the tables. */
function lookUp(state: u64, from: usize, end: usize): u64 {
  let crc = state;
  let at = from;
  while (at + 16 <= end) {
    const low = load<u64>(at) ^ crc;
    const high = load<u64>(at + 8);
    crc =
      entry(15, low) ^
      entry(14, low >> 8) ^
      entry(13, low >> 16) ^
      entry(12, low >> 24) ^
      entry(11, low >> 32) ^
      entry(10, low >> 40) ^
      entry(9, low >> 48) ^
      entry(8, low >> 56) ^
      entry(7, high) ^
      entry(6, high >> 8) ^
      entry(5, high >> 16) ^
      entry(4, high >> 24) ^
      entry(3, high >> 32) ^
      entry(2, high >> 40) ^
      entry(1, high >> 48) ^
      entry(0, high >> 56);
    at += 16;
  }
  while (at < end) {
    crc = entry(0, crc ^ load<u8>(at)) ^ (crc >> 8);
    at++;
  }
  return crc;
}
