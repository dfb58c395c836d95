import { once } from 'node:events';
import { readdir } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { hasCode } from '../../../base/system_errors.ts';
import { within, type Range } from '../range.ts';
import { ip, run } from './ip.ts';
import { SlowPath } from './slow_path.ts';
import { smallMtuBytes, type Cut, type Delay, type TestNetwork } from './test_network.ts';

const namePrefix = 's3dnet';
/**
 * Priorities of the router's rules. Cuts come first, because a cut connection loses its packets even if it is also
 * slow.
 */
const cutPreference = 1000;
const delayPreference = 2000;
/** Subnets of the two proxies, after those of the hosts. The routing tables for them have the same numbers. */
const subnetOf = { toHost: 250, fromHost: 251 } as const;
/** Routing table with the same routes as the main one, but a smaller MTU. */
const smallMtuTable = 249;
type Proxy = keyof typeof subnetOf;
/** Last part of the address from which a proxy makes its own calls. No cut affects it. */
const proxyAddress = 3;

/**
 * A network with a namespace for each host and one for a router between them.
 *
 * A cut is a rule of the router: packets disappear, and neither side is notified, as in a real network. A delay is a
 * detour through two proxies. Packets to the slow host go to a proxy in a namespace where the host's address is local.
 * Packets from it go to a proxy that has the addresses of all other hosts. Callers notice no difference; listeners see
 * another address as the caller.
 */
export class NamespaceNetwork implements TestNetwork {
  readonly canCut = true;
  readonly canDelay = true;
  readonly description = 'network namespaces around a router';
  readonly #hosts: readonly number[];
  readonly #id: string;
  readonly #subnet: string;
  /** The router's rules for the current cuts. */
  #cutRules: ReadonlySet<string> = new Set();
  /** Functions that end the current delay. */
  #undoDelay: (() => Promise<void>)[] = [];
  /** The last change. Changes run one after another. */
  #changing: Promise<void> = Promise.resolve();

  private constructor(hosts: number, subnet: string) {
    this.#hosts = Array.from({ length: hosts }, (_, i) => i + 1);
    this.#id = `${namePrefix}${process.pid}`;
    this.#subnet = subnet;
  }

  /**
   * Creates the namespaces.
   * @throws if this process may not create them
   */
  static async open(hosts: number): Promise<NamespaceNetwork> {
    await removeLeftovers();
    const { subnet, reservation } = await reserveSubnet();
    const network = new NamespaceNetwork(hosts, subnet);
    try {
      await network.#make();
    } catch (error) {
      await network.close();
      throw error;
    } finally {
      // From now on, its routes show that the subnet is taken.
      reservation.close();
    }
    return network;
  }

  address(host: number): string {
    return `${this.#subnet}.${host}.2`;
  }

  prefix(host: number, mounts?: 'shared mounts'): readonly string[] {
    if (host === 0) return [];
    const namespace = this.#namespace(host);
    return mounts === undefined
      ? ['ip', 'netns', 'exec', namespace]
      : ['nsenter', `--net=/run/netns/${namespace}`];
  }

  async cut(cuts: readonly Cut[]): Promise<void> {
    const rule = ([from, to, packets]: Cut): string => {
      const path = `pref ${cutPreference} from ${this.address(from)} to ${this.address(to)}`;
      if (packets === 'large') return `${path} lookup ${smallMtuTable}`;
      return packets === undefined ? `${path} blackhole` : `${path} ipproto ${packets} blackhole`;
    };
    // A cut may be named twice, but the kernel refuses a rule that it has already.
    const rules = new Set(cuts.map(rule));
    await this.#next(async () => {
      const before = this.#cutRules;
      this.#cutRules = rules;
      await ip(
        [
          ...[...rules].filter((text) => !before.has(text)).map((text) => `rule add ${text}`),
          ...[...before].filter((text) => !rules.has(text)).map((text) => `rule del ${text}`),
        ],
        this.#router,
      );
    });
  }

  /** Sets the MTU of a host's link. The link then counts each datagram, even of those that were sent in one call. */
  async setMtu(host: number, bytes: number): Promise<void> {
    await ip([`link set ${outerName(host)} mtu ${bytes}`], this.#router);
    await ip([`link set ${innerName(host)} mtu ${bytes} gso_max_segs 1`], this.#namespace(host));
  }

  /** Loses this share of the packets between the hosts from now on, at random. Packets of the campaign and its clients all arrive. */
  async losePackets(percent: number): Promise<void> {
    // Otherwise the router would see whole batches of packets.
    for (const host of this.#hosts) await this.setMtu(host, 1500);
    const hosts = `{ ${this.#hosts.map((host) => this.address(host)).join(', ')} }`;
    const rule = `ip saddr ${hosts} ip daddr ${hosts} numgen random mod 100 < ${percent} counter drop`;
    const table = `table ip loss {\n chain forward {\n type filter hook forward priority 0\n ${rule}\n }\n}`;
    await run('ip', ['netns', 'exec', this.#router, 'nft', table]);
  }

  async delay(delay: Delay | undefined): Promise<void> {
    await this.#next(async () => {
      await this.#endDelay();
      if (delay !== undefined) await this.#beginDelay(delay);
    });
  }

  async close(): Promise<void> {
    try {
      await this.delay(undefined);
      // The kernel removes a namespace's interfaces later, when this process may need their names again.
      const links = JSON.parse(await run('ip', ['-json', 'link', 'show'])) as { ifname: string }[];
      if (links.some(({ ifname }) => ifname === innerName(0))) await ip([`link del ${innerName(0)}`]);
    } finally {
      await removeNamespaces(this.#id);
    }
  }

  async #next(change: () => Promise<void>): Promise<void> {
    const done = this.#changing.then(change);
    // An error is reported to the caller of this change. It doesn't affect the next one.
    this.#changing = done.catch(() => undefined);
    await done;
  }

  async #beginDelay(delay: Delay): Promise<void> {
    const { host, toMs, fromMs } = delay;
    const others = this.#hosts.filter((other) => other !== host);
    try {
      await this.#standIn('toHost', [host], { delay, forth: toMs, back: fromMs });
      await this.#standIn('fromHost', others, { delay, forth: fromMs, back: toMs });
      const detour = (from: number, to: number, proxy: Proxy): string =>
        `iif ${outerName(from)} to ${this.address(to)} lookup ${subnetOf[proxy]} pref ${delayPreference}`;
      await this.#change(
        this.#router,
        others.flatMap((other) => [
          `rule add ${detour(other, host, 'toHost')}`,
          `rule add ${detour(host, other, 'fromHost')}`,
        ]),
      );
    } catch (error) {
      await this.#endDelay();
      throw error;
    }
  }

  /** Lets the proxy take the place of these hosts for all packets that the router sends to it. */
  async #standIn(
    proxy: Proxy,
    hosts: readonly number[],
    quality: { readonly delay: Delay; readonly forth: Range; readonly back: Range },
  ): Promise<void> {
    const { listeners, lossShare, random } = quality.delay;
    const namespace = this.#namespace(subnetOf[proxy]);
    await this.#change(
      namespace,
      hosts.map((host) => `addr add ${this.address(host)}/32 dev lo`),
    );
    const path = await SlowPath.open({
      prefix: this.prefix(subnetOf[proxy]),
      addresses: listeners
        .filter(({ host }) => hosts.includes(host))
        .map(({ host, port }) => ({ host: this.address(host), port })),
      from: `${this.#subnet}.0.${proxyAddress}`,
      forthMs: () => within(quality.forth, random.float()),
      backMs: () => within(quality.back, random.float()),
      isLost: () => random.chance(lossShare),
    });
    this.#undoDelay.push(() => {
      path.close();
      return Promise.resolve();
    });
  }

  /** Runs commands in a namespace. The end of the delay reverts them. */
  async #change(namespace: string, commands: readonly string[]): Promise<void> {
    await ip(commands, namespace);
    this.#undoDelay.push(() =>
      ip(
        commands.map((command) => command.replace(' add ', ' del ')),
        namespace,
      ),
    );
  }

  /** Reverts the changes in the opposite order, so that no packets go to the proxies before these end. */
  async #endDelay(): Promise<void> {
    for (const undo of this.#undoDelay.splice(0).reverse()) await undo();
  }

  get #router(): string {
    return `${this.#id}r`;
  }

  #namespace(host: number): string {
    return `${this.#id}h${host}`;
  }

  async #make(): Promise<void> {
    const others = [...this.#hosts, ...Object.values(subnetOf)];
    await ip([`netns add ${this.#router}`, ...others.map((host) => `netns add ${this.#namespace(host)}`)]);
    for (const host of [0, ...others]) {
      const [outer, inner] = [outerName(host), innerName(host)];
      const place = host === 0 ? '' : ` netns ${this.#namespace(host)}`;
      await ip([`link add ${outer} netns ${this.#router} type veth peer name ${inner}${place}`]);
      await ip([`addr add ${this.#subnet}.${host}.1/24 dev ${outer}`, `link set ${outer} up`], this.#router);
      const addresses = [`addr add ${this.address(host)}/24 dev ${inner}`, `link set ${inner} up`];
      const gateway = `${this.#subnet}.${host}.1`;
      if (host === 0) {
        const another = `addr add ${this.#subnet}.0.${proxyAddress}/24 dev ${inner}`;
        await ip([...addresses, another, `route add ${this.#subnet}.0.0/16 via ${gateway}`]);
      } else {
        await ip(['link set lo up', ...addresses, `route add default via ${gateway}`], this.#namespace(host));
      }
    }
    await ip(
      Object.values(subnetOf).map((host) => `route add default via ${this.address(host)} table ${host}`),
      this.#router,
    );
    await ip(
      [
        ...this.#hosts.map(
          (host) =>
            `route add ${this.address(host)} dev ${outerName(host)} mtu lock ${smallMtuBytes} table ${smallMtuTable}`,
        ),
        // The router would tell senders that their packets are too large. Many firewalls drop these messages.
        `rule add iif lo ipproto icmp blackhole pref ${cutPreference}`,
      ],
      this.#router,
    );
    // Proxies answer from the addresses of other hosts, so the router must accept such packets.
    const turnOn = `cd /proc/sys/net/ipv4 && echo 1 > ip_forward && test "$(cat ip_forward)" = 1 &&
      for name in conf/*/rp_filter; do echo 0 > "$name" || exit 1; done`;
    await run('ip', ['netns', 'exec', this.#router, 'sh', '-c', turnOn]);
  }
}

/** Returns the name of the router's interface. Names have at most 15 characters. */
function outerName(host: number): string {
  return `${process.pid}r${host}`;
}

/** Returns the name of a host's interface. */
function innerName(host: number): string {
  return `${process.pid}h${host}`;
}

/**
 * Returns a subnet 10.x.0.0/16 without any route on this machine. Runs that start at the same time see no routes of each
 * other yet, so an abstract socket reserves the subnet until it is closed or its process ends.
 */
async function reserveSubnet(): Promise<{ readonly subnet: string; readonly reservation: Server }> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const subnet = `10.${64 + Math.floor(Math.random() * 190)}`;
    const reservation = createServer().unref();
    try {
      await once(reservation.listen(`\0${namePrefix}-${subnet}`), 'listening');
    } catch (error) {
      if (hasCode(error, 'EADDRINUSE')) continue;
      throw error;
    }
    const routes = await run('ip', ['route', 'show', 'table', 'all']);
    if (!routes.includes(`${subnet}.`)) return { subnet, reservation };
    reservation.close();
  }
  throw new Error('no private subnet is free');
}

/** Removes the namespaces of runs that were killed. */
async function removeLeftovers(): Promise<void> {
  const names = await namespaces();
  const owners = new Set(names.map((name) => /^s3dnet(\d+)[rh]/.exec(name)?.[1]));
  const running = new Set(await readdir('/proc'));
  for (const owner of owners) {
    if (owner !== undefined && !running.has(owner)) await removeNamespaces(`${namePrefix}${owner}`);
  }
}

/** Removes a run's namespaces. The kernel then removes their interfaces and the other ends of those. */
async function removeNamespaces(id: string): Promise<void> {
  const names = (await namespaces()).filter((name) => new RegExp(`^${id}[rh]`).test(name));
  for (const name of names) {
    try {
      await ip([`netns del ${name}`]);
    } catch (error) {
      // Runs that start at the same time remove the same leftovers.
      if ((await namespaces()).includes(name)) throw error;
    }
  }
}

async function namespaces(): Promise<string[]> {
  const list = await run('ip', ['netns', 'list']);
  return list.split('\n').flatMap((line) => line.split(' ')[0] ?? []);
}
