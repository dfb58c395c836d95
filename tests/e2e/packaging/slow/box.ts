/** A throw-away copy of this machine, for programs that expect to own one: a container engine, systemd or a kubelet. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { installDebian } from '../../programs.ts';
import { mountSystem, run, type Namespaces } from '../namespaces.ts';

/**
 * Has its own mounts, network, process IDs, host name and control groups. Its network leads nowhere, and the settings of the
 * kernel are read-only, except those of that network. Changes to its files stay in memory. All of it is removed when it
 * is closed or this process ends.
 */
export interface Box extends Namespaces {
  /** Folder on the disk that has the same path inside and outside. Overlay mounts can keep their layers in it. */
  readonly folder: string;
  /** Starts a program that runs until the box ends, and returns the path of its log. */
  start(name: string, command: readonly string[]): Promise<string>;
}

/** Moves the shell into the control groups `$groups`. */
const joinGroups = 'for group in $groups; do echo $$ > "$group/cgroup.procs"; done';

/** Runs outside, and outlives the test, so that it can remove what the box leaves. */
const keeper = `
  remove() {
    for group in $groups; do
      # A group is busy until the kernel has ended its last process.
      timeout 60 sh -c 'while [ -d "$0" ]; do find "$0" -depth -type d -delete 2> /dev/null || sleep 0.1; done' "$group"
    done
    rm -rf --one-file-system "$folder"
  }
  trap remove EXIT
  for group in $groups; do
    mkdir "$group"
    case $group in /sys/fs/cgroup/cpuset/*)
      for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" > "$group/$file"; done
    esac
    # By default, all programs of the box together would get as much processor time as one process outside.
    if [ -e "$group/cpu.shares" ]; then echo 4096 > "$group/cpu.shares"; fi
  done
  sh -ec '${joinGroups}
    echo $$
    exec unshare --mount --net --pid --uts --ipc --cgroup --fork --kill-child sh -ec "$0"' "$0"`;

/** Process 1 of the box. It ends with its input, and the kernel then ends all others. */
const init = `
  mkdir "$folder/.box"
  mount -t tmpfs changes "$folder/.box"
  cd "$folder/.box"
  root=$PWD/root
  mkdir upper work root
  mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work machine root
  for path in "$folder" "$project"; do mkdir -p "$root$path"; done
  mount --bind "$folder" "$root$folder"
  mount --bind -o ro "$project" "$root$project"
  mount -t tmpfs -o mode=755 run root/run
  ${mountSystem}
  cp -a /dev/full /dev/tty /dev/stdin /dev/stdout /dev/stderr root/dev/
  mkdir root/dev/pts root/dev/shm
  mount -t devpts -o newinstance,ptmxmode=666 devpts root/dev/pts
  ln -s pts/ptmx root/dev/ptmx
  mount -t tmpfs shm root/dev/shm

  mount --bind root/proc/sys/net root/proc/sys/net
  for path in sys sysrq-trigger irq bus; do
    [ -e root/proc/$path ] || continue
    mount --rbind root/proc/$path root/proc/$path
    mount -o remount,bind,ro root/proc/$path
  done
  mount -t sysfs -o ro sysfs root/sys
  mount -t tmpfs -o mode=755 groups root/sys/fs/cgroup
  for group in $groups; do
    hierarchy=$root$(findmnt --noheadings --output TARGET --target "$group" | tail -n 1)
    mkdir -p "$hierarchy"
    mount --bind "$group" "$hierarchy"
  done

  cd root
  mkdir .machine
  pivot_root . .machine
  umount --lazy /.machine
  rmdir /.machine
  mount --make-rshared /
  rm -f /etc/hosts /etc/resolv.conf
  echo '127.0.0.1 localhost box' > /etc/hosts
  : > /etc/resolv.conf
  hostname box
  ip link set lo up
  echo up
  # While the shell waits, it also collects the orphans.
  cat
  exit`;

/** Returns the folders of the control groups of this process, one for each mounted hierarchy. */
async function ownGroups(): Promise<string[]> {
  const mounts = (await readFile('/proc/self/mounts', 'utf8')).split('\n').map((line) => line.split(' '));
  return (await readFile('/proc/self/cgroup', 'utf8'))
    .trim()
    .split('\n')
    .flatMap((line) => {
      const [, controllers = '', path = ''] = line.split(':');
      const [controller = ''] = controllers.split(',');
      const mount = mounts.find(([, , type, options = '']) =>
        controller === '' ? type === 'cgroup2' : type === 'cgroup' && options.split(',').includes(controller),
      );
      return mount?.[1] === undefined ? [] : [join(mount[1], path)];
    });
}

/** Creates a box, which needs root. The project is read-only in it, and is the working directory of its commands. */
export async function openBox(): Promise<Box> {
  await installDebian(['iproute2']);
  const project = process.cwd();
  const folder = await mkdtemp(join(tmpdir(), 's3d-box-'));
  const groups = (await ownGroups()).map((group) => join(group, basename(folder))).join(' ');
  const holder = spawn('sh', ['-ec', keeper, init], {
    env: { PATH: process.env['PATH'], folder, project, groups },
    stdio: ['pipe', 'pipe', 'inherit'],
    // Ctrl-C must not end it before it has cleaned up.
    detached: true,
  });
  const ended = once(holder, 'exit');
  let said = '';
  for await (const chunk of holder.stdout.iterator({ destroyOnReturn: false })) {
    said += String(chunk);
    if (said.endsWith('up\n')) break;
  }
  if (!said.endsWith('up\n')) throw new Error("can't create a box; this test needs root");
  const parent = Number.parseInt(said);
  const pid = Number.parseInt(await readFile(`/proc/${parent}/task/${parent}/children`, 'utf8'));
  const prefix = [
    ...['sh', '-ec', `groups=$0; ${joinGroups}; exec "$@"`, groups],
    ...['nsenter', `--target=${pid}`, '--all', `--wdns=${project}`, '--'],
  ];
  const shell = (text: string, ...args: readonly string[]): Promise<string> =>
    run([...prefix, 'sh', '-ec', text, 'sh', ...args]);
  return {
    pid,
    prefix,
    folder,
    shell,
    start: async (name, command) => {
      const log = join(folder, `${name}.log`);
      await shell('log=$1; shift; setsid --fork "$@" < /dev/null >> "$log" 2>&1', log, ...command);
      return log;
    },
    close: async () => {
      holder.stdin.end();
      const [code] = (await ended) as [number | null];
      if (code !== 0) throw new Error(`the box ${folder} was not removed; its keeper exited with ${code}`);
    },
  };
}
