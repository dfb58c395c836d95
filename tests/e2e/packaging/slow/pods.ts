/** Does for the chart's pods what the kubelet would: makes their volumes, variables and command lines, and probes them. */
import { chmod, chown, mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Container, type Mount } from '../container.ts';
import type { Image } from '../dockerfile.ts';
import { run, type Namespaces } from '../namespaces.ts';

interface Probe {
  readonly httpGet?: { readonly scheme: string; readonly port: string; readonly path: string };
  readonly tcpSocket?: { readonly port: string };
}

interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string; readonly defaultMode: number };
  readonly secret?: {
    readonly secretName: string;
    readonly defaultMode: number;
    readonly items?: { readonly key: string; readonly path: string }[];
  };
}

interface PodSpec {
  readonly securityContext: {
    readonly runAsUser: number;
    readonly runAsGroup: number;
    readonly fsGroup: number;
  };
  readonly volumes: Volume[];
  readonly containers: [
    {
      readonly command: string[];
      readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: string[] } } };
      readonly env: {
        name: string;
        value?: string;
        valueFrom?: { fieldRef?: { fieldPath: string }; resourceFieldRef?: { resource: string } };
      }[];
      readonly resources: Record<string, Record<string, string>>;
      readonly ports: { readonly name: string; readonly containerPort: number }[];
      readonly volumeMounts: {
        readonly name: string;
        readonly mountPath: string;
        readonly readOnly?: boolean;
        readonly subPath?: string;
        readonly subPathExpr?: string;
      }[];
    } & Record<'startupProbe' | 'livenessProbe' | 'readinessProbe', Probe>,
  ];
}

export interface StatefulSet {
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly template: { readonly metadata: object; readonly spec: PodSpec };
  };
}

export interface Pod {
  readonly name: string;
  /** Name that the headless Service gives it. */
  readonly host: string;
  readonly spec: PodSpec;
}

/** Returns the data of a Secret or a ConfigMap. */
export type ReadData = (kind: 'secrets' | 'configmaps', name: string) => Promise<Record<string, string>>;

export function podsOf({ metadata, spec }: StatefulSet): Pod[] {
  return Array.from({ length: spec.replicas }, (_, ordinal) => {
    const name = `${metadata.name}-${ordinal}`;
    const host = `${name}.${spec.serviceName}.${metadata.namespace}.svc.cluster.local`;
    return { name, host, spec: spec.template.spec };
  });
}

export async function createPod(
  { name, spec }: Pod,
  { image, read, hosts }: { readonly image: Image; readonly read: ReadData; readonly hosts: string[] },
): Promise<{ container: Container; command: string[] }> {
  const [{ command, env: variables, volumeMounts }] = spec.containers;
  const { runAsUser, runAsGroup, fsGroup } = spec.securityContext;
  const env = Object.fromEntries(
    variables.map((one) => [
      one.name,
      one.valueFrom?.fieldRef?.fieldPath === 'metadata.name'
        ? name
        : (one.value ?? amountOf(spec, one.valueFrom!.resourceFieldRef!.resource)),
    ]),
  );
  const expand = (text: string): string => text.replaceAll(/\$\((\w+)\)/g, (_all, key: string) => env[key]!);
  const mounts: Mount[] = [];
  for (const mount of volumeMounts) {
    const volume = spec.volumes.find((one) => one.name === mount.name);
    // What isn't a volume of the pod is claimed, and outlasts it.
    const claim = join(dirname(image.root), `${mount.name}-${name}`);
    const folder = volume === undefined ? claim : await mkdtemp(`${claim}-`);
    await mkdir(folder, { recursive: true });
    await chown(folder, 0, fsGroup);
    await chmod(folder, 0o2775);
    if (volume !== undefined) await fill(folder, { volume, read });
    const source = join(folder, expand(mount.subPathExpr ?? mount.subPath ?? ''));
    mounts.push({ source, target: mount.mountPath, readOnly: mount.readOnly ?? false });
  }
  const container = await Container.create(image, {
    mounts,
    env,
    hosts,
    hasSharedMemory: true,
    user: `${runAsUser}:${runAsGroup}`,
  });
  return { container, command: command.map(expand) };
}

/** Returns a resource such as `requests.cpu` in whole cores or bytes. */
function amountOf({ containers: [{ resources }] }: PodSpec, resource: string): string {
  const [kind, name] = resource.split('.');
  const quantity = resources[kind!]?.[name!] ?? '0';
  const units: Record<string, number> = { '': 1, m: 1e-3, Mi: 2 ** 20, Gi: 2 ** 30 };
  return String(Math.ceil(parseInt(quantity) * units[quantity.replace(/^\d+/, '')]!));
}

async function fill(folder: string, { volume, read }: { volume: Volume; read: ReadData }): Promise<void> {
  const { configMap, secret } = volume;
  if (configMap !== undefined) {
    for (const [path, text] of Object.entries(await read('configmaps', configMap.name)))
      await writeFile(join(folder, path), text, { mode: configMap.defaultMode });
  }
  if (secret !== undefined) {
    const data = await read('secrets', secret.secretName);
    for (const { key, path } of secret.items ?? Object.keys(data).map((one) => ({ key: one, path: one })))
      await writeFile(join(folder, path), Buffer.from(data[key]!, 'base64'), { mode: secret.defaultMode });
  }
}

/** Runs the three probes of a pod from outside, and rejects if one fails. */
export async function probe({ spec }: Pod, at: { network: Namespaces; address: string }): Promise<void> {
  const [{ ports, startupProbe, livenessProbe, readinessProbe }] = spec.containers;
  for (const { httpGet, tcpSocket } of [startupProbe, livenessProbe, readinessProbe]) {
    const port = ports.find(({ name }) => name === (httpGet ?? tcpSocket)?.port)?.containerPort;
    const command =
      httpGet === undefined
        ? ['bash', '-c', `: < /dev/tcp/${at.address}/${port}`]
        : ['curl', '-ksSf', '--max-time', '5', `${httpGet.scheme}://${at.address}:${port}${httpGet.path}`];
    await run([...at.network.prefix, ...command]);
  }
}
