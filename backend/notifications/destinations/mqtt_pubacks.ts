const puback = 0x40;
/** In a PUBACK, the reason code follows the two bytes of the packet's ID. */
const reasonOffset = 2;
const packetTooLarge = 0x95;
export const payloadFormatInvalid = 0x99;

/**
 * Returns a function that must get all bytes from a broker, before the library does. Above its `message_size_limit`,
 * Mosquitto answers with a PUBACK "packet too large", which the standard doesn't allow there. The library would then drop the
 * connection with all other answers. So this changes the code in place, into the nearest one that is allowed.
 */
export function pubackMender(): (chunk: Uint8Array) => void {
  let type: number | undefined;
  /** The length of a packet has seven bits in each byte. The weight of the next ones, or 0 after the last. */
  let weight = 1;
  let [length, offset] = [0, 0];
  return (chunk) => {
    for (const [at, byte] of chunk.entries()) {
      if (type === undefined) [type, weight, length, offset] = [byte, 1, 0, 0];
      else if (weight > 0) {
        length += (byte & 0x7f) * weight;
        weight = byte < 0x80 ? 0 : weight * 0x80;
      } else if (offset++ === reasonOffset && type === puback && byte === packetTooLarge)
        chunk[at] = payloadFormatInvalid;
      if (weight === 0 && offset === length) type = undefined;
    }
  };
}
