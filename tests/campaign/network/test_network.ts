import type { Random } from '../../sim/random.ts';
import type { Range } from '../range.ts';

/**
 * A lost direction from one host to another: for all packets, those of one protocol, or those larger than
 * `smallMtuBytes`. Host 0 runs the campaign and its clients.
 */
export type Cut = readonly [from: number, to: number, packets?: Packets];
export type Packets = 'udp' | 'tcp' | 'large';

/** Size of the largest packet that passes a cut of large packets, as in a tunnel. */
export const smallMtuBytes = 1400;

/** Returns the cuts in both directions between two groups of hosts. */
export function cutsBetween(these: readonly number[], those: readonly number[]): Cut[] {
  return these.flatMap((a) =>
    those.flatMap((b): Cut[] => [
      [a, b],
      [b, a],
    ]),
  );
}

/** Delays the packets between one host and the others. Packets of the campaign and its clients aren't delayed. */
export interface Delay {
  readonly host: number;
  /** Delay in one direction. Data of a connection stays in order, datagrams may not. */
  readonly toMs: Range;
  readonly fromMs: Range;
  /** Fraction of the datagrams that are lost, from 0 to 1. */
  readonly lossShare: number;
  /**
   * Addresses at which any host listens, over TCP, UDP or both. During the delay, connections to other ports are
   * refused.
   */
  readonly listeners: readonly { readonly host: number; readonly port: number }[];
  readonly random: Random;
}

/** A network of hosts 1 to n. Each can reach all others until `cut` is called. */
export interface TestNetwork {
  /** Kind of network, for the report. */
  readonly description: string;
  /** Whether `cut` is supported. */
  readonly canCut: boolean;
  /** Whether `delay` is supported. */
  readonly canDelay: boolean;
  address(host: number): string;
  /**
   * Returns the command prefix that runs a command on the host. The command sees the mounts of the moment at which it
   * starts; with `shared mounts`, it also sees those that come and go later.
   */
  prefix(host: number, mounts?: 'shared mounts'): readonly string[];
  /** Loses all packets in exactly these directions from now on, without notice to either side. */
  cut(cuts: readonly Cut[]): Promise<void>;
  /** Delays one host from now on, or none. Its connections break when the delay begins and when it ends. */
  delay(delay: Delay | undefined): Promise<void>;
  /** Removes everything that was created for the network. */
  close(): Promise<void>;
}
