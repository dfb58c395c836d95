/** Sets options of UDP sockets that a library has opened and doesn't expose. `native.ts` supplies the C library. */
import { readdirSync } from 'node:fs';

export interface UdpOptions {
  /** Makes the UDP sockets of this process with this port send a datagram whole or not at all. */
  forbidFragments(port: number): void;
  /** Makes those of these sockets that are bound to a loopback address lose datagrams of some sizes, in both directions. */
  loseLoopbackDatagrams(port: number, sizes: SizeRange): void;
}

interface SizeRange {
  readonly aboveBytes: number;
  readonly upToBytes: number;
}

type Libc = Record<
  'close' | 'connect' | 'getsockname' | 'getsockopt' | 'setsockopt' | 'socket',
  (...args: (number | ArrayBufferView)[]) => number
>;
type AddressOf = (bytes: Uint8Array) => bigint;

// These are the same on x64 and arm64.
const SOCK_CLOEXEC = 0o2000000;
const AF_INET = 2;
const SOCK_DGRAM = 2;
const SOL_SOCKET = 1;
const SO_ATTACH_FILTER = 26;
const SO_PROTOCOL = 38;
const IPPROTO_IP = 0;
const IPPROTO_UDP = 17;
const IPPROTO_IPV6 = 41;
const IP_MTU_DISCOVER = 10;
const IP_MTU = 14;
const IPV6_MTU_DISCOVER = 23;
const IPV6_MTU = 24;
const IPV6_DONTFRAG = 62;
const PMTUDISC_PROBE = 3;
const UDP_SEGMENT = 103;
const BPF_LOAD_LENGTH = 0x80;
const BPF_IF_ABOVE = 0x25;
const BPF_KEEP_BYTES = 0x06;
const udpHeaderBytes = 8;

export function udpOptions(libc: Libc, addressOf: AddressOf): UdpOptions {
  return {
    forbidFragments: (port) => {
      for (const socket of udpSockets(libc, port)) forbidFragments(libc, socket);
    },
    loseLoopbackDatagrams: (port, sizes) => {
      for (const socket of udpSockets(libc, port)) loseDatagrams(libc, { socket, sizes, addressOf });
    },
  };
}

/** A UDP socket of this process, with its `struct sockaddr`. */
interface UdpSocket {
  readonly descriptor: number;
  readonly address: Buffer;
}

function intOf(value: number): Int32Array {
  return new Int32Array(new ArrayBuffer(4)).fill(value);
}

function udpSockets(libc: Libc, port: number): UdpSocket[] {
  let descriptors: number[];
  try {
    descriptors = readdirSync('/proc/self/fd').map(Number);
  } catch {
    // A container may have no /proc. The sockets work without their options, as they do without this module.
    return [];
  }
  return descriptors.flatMap((descriptor) => {
    const protocol = intOf(0);
    libc.getsockopt(descriptor, SOL_SOCKET, SO_PROTOCOL, protocol, intOf(4));
    if (protocol[0] !== IPPROTO_UDP) return [];
    const address = Buffer.alloc(128);
    libc.getsockname(descriptor, address, intOf(address.length));
    return address.readUInt16BE(2) === port ? [{ descriptor, address }] : [];
  });
}

function forbidFragments(libc: Libc, { descriptor }: UdpSocket): void {
  libc.setsockopt(descriptor, IPPROTO_IP, IP_MTU_DISCOVER, intOf(PMTUDISC_PROBE), 4);
  // An IPv4 socket refuses these two. An IPv6 socket needs all three, because it may have IPv4 peers.
  libc.setsockopt(descriptor, IPPROTO_IPV6, IPV6_MTU_DISCOVER, intOf(PMTUDISC_PROBE), 4);
  libc.setsockopt(descriptor, IPPROTO_IPV6, IPV6_DONTFRAG, intOf(1), 4);
}

/** Returns the MTU of the route to a socket that is bound to a loopback address, and 0 for other sockets. */
function loopbackMtu(libc: Libc, { address }: UdpSocket): number {
  const family = address.readUInt16LE(0);
  const isIpv4 = family === AF_INET;
  const isLoopback = isIpv4 ? address[4] === 127 : BigInt(`0x${address.toString('hex', 8, 24)}`) === 1n;
  const probe = isLoopback ? libc.socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
  if (probe < 0) return 0;
  const mtu = intOf(0);
  libc.connect(probe, address, address.length);
  libc.getsockopt(probe, isIpv4 ? IPPROTO_IP : IPPROTO_IPV6, isIpv4 ? IP_MTU : IPV6_MTU, mtu, intOf(4));
  libc.close(probe);
  return mtu[0] ?? 0;
}

function loseDatagrams(
  libc: Libc,
  { socket, sizes, addressOf }: { socket: UdpSocket; sizes: SizeRange; addressOf: AddressOf },
): void {
  // Older kernels would refuse every datagram if a segment didn't fit the route.
  if (loopbackMtu(libc, socket) < 2 * sizes.upToBytes) return;
  // The kernel cuts a larger datagram in two, and neither part can be decrypted.
  libc.setsockopt(socket.descriptor, IPPROTO_UDP, UDP_SEGMENT, intOf(sizes.aboveBytes), 4);
  // A classic BPF program. Each instruction has a code, the jumps if true and if false, and an operand.
  const program = [
    [BPF_LOAD_LENGTH, 0, 0, 0],
    [BPF_IF_ABOVE, 0, 2, udpHeaderBytes + sizes.aboveBytes],
    [BPF_IF_ABOVE, 1, 0, udpHeaderBytes + sizes.upToBytes],
    [BPF_KEEP_BYTES, 0, 0, 0],
    [BPF_KEEP_BYTES, 0, 0, 0xffff_ffff],
  ] as const;
  // The `struct sock_fprog` and its instructions share one buffer, which the call keeps alive.
  const filter = Buffer.alloc(128);
  filter.writeUInt16LE(program.length, 0);
  filter.writeBigUInt64LE(addressOf(filter) + 16n, 8);
  for (const [i, [code, ifTrue, ifFalse, operand]] of program.entries()) {
    filter.set([code, 0, ifTrue, ifFalse], 16 + 8 * i);
    filter.writeUInt32LE(operand, 20 + 8 * i);
  }
  libc.setsockopt(socket.descriptor, SOL_SOCKET, SO_ATTACH_FILTER, filter, 16);
}
