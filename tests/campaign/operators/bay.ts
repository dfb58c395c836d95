import { mkdir } from 'node:fs/promises';
import type { Disk } from '../../harness/disks.ts';
import { run } from '../network/ip.ts';

/** The state of a disk, as the operator knows it. `suspect`: it works, but something happened to its content. `blank`: it is new. */
type Condition = 'sound' | 'suspect' | 'dead' | 'blank';

/** A mount point of a machine, with the disk that belongs there. The disk's own `path` shows its files at all times. */
export class Bay {
  /** The mount point, as its machine sees it. */
  readonly path: string;
  /** The same outside of the machine. */
  readonly outside: string;
  disk: Disk;
  condition: Condition = 'sound';
  isFull = false;
  isMounted = false;
  /** Program that mounts the disk, with its options. */
  mounter: readonly [string, ...string[]] = ['mount', '--bind'];

  constructor(disk: Disk, place: { readonly path: string; readonly outside: string }) {
    this.disk = disk;
    this.path = place.path;
    this.outside = place.outside;
  }

  /** Does nothing if the disk is mounted or dead. */
  async mount(): Promise<void> {
    if (this.isMounted || this.condition === 'dead') return;
    const [program, ...options] = this.mounter;
    await mkdir(this.outside, { recursive: true });
    await run(program, [...options, this.disk.path, this.outside]);
    this.isMounted = true;
  }

  async unmount(): Promise<void> {
    if (this.isMounted) await run('umount', ['--lazy', this.outside]);
    this.isMounted = false;
  }

  /** Takes the disk away while it is in use. It keeps its content. */
  async pull(): Promise<void> {
    await this.disk.fail();
    await this.unmount();
    await this.disk.restore();
  }

  async die(): Promise<void> {
    await this.pull();
    this.condition = 'dead';
  }

  /** Mounts an empty disk in the place of this one. */
  async renew(): Promise<void> {
    await this.unmount();
    await this.disk.replace();
    this.condition = 'blank';
    await this.mount();
  }
}
