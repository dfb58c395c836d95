import { installConda } from '../programs.ts';
import { Container, namedVolume } from './container.ts';
import type { Image } from './dockerfile.ts';
import { run, type Environment } from './namespaces.ts';

export interface Service {
  readonly command?: string[] | null;
  readonly entrypoint?: string[] | null;
  readonly environment?: Environment;
  readonly volumes: { readonly source: string; readonly target: string }[];
  readonly ports?: { readonly host_ip?: string; readonly target: number }[];
  readonly read_only?: boolean;
  readonly healthcheck?: { readonly test: string[] };
}

/** Returns the services of a compose file, as Docker Compose has checked and completed them. */
export async function composeServices(file: string): Promise<Record<string, Service>> {
  const text = await run([await installConda('docker-compose'), '--file', file, 'config', '--format=json']);
  return (JSON.parse(text) as { services: Record<string, Service> }).services;
}

/** Creates the container of a service, and returns it with its command line. */
export async function createService(
  image: Image,
  service: Service,
): Promise<{ container: Container; command: string[] }> {
  const mounts = [];
  for (const { source, target } of service.volumes)
    mounts.push(await namedVolume(image, { name: source, target }));
  return {
    container: await Container.create(image, {
      mounts,
      env: service.environment ?? {},
    }),
    command: [...(service.entrypoint ?? image.entrypoint), ...(service.command ?? [])],
  };
}
