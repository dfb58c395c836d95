import { decode, Tokenizer } from 'cborg';
import { maxValues, TooManyValuesError } from './limits.ts';

/**
 * Decodes CBOR that another process has sent. The caller has limited its length.
 * @throws Error if it is no CBOR, or TooManyValuesError
 */
export function parseCbor(bytes: Uint8Array, limit = maxValues): unknown {
  if (bytes.length > limit) {
    const tokens = new Tokenizer(bytes, { allowBigInt: true });
    for (let values = 1; !tokens.done(); values++) {
      if (values > limit) throw new TooManyValuesError(limit);
      tokens.next();
    }
  }
  return decode(bytes);
}
