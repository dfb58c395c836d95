import { resolve } from 'node:path';
import { expandText } from '../../server/config/ranges.ts';
import { unexpandedPath } from '../../server/config/unexpanded_paths.ts';
import { checkDistinct, isDevicePath, maxNodes, refusal } from '../plan/lists.ts';
import { ownFolder } from '../plan/store_plan.ts';

/** A disk of a cluster, from a URL such as `http://host1:9000/data1`. */
export interface HostVolume {
  readonly scheme: 'http' | 'https';
  /** Name or IP address, without brackets. */
  readonly host: string;
  /** Undefined if the URL names none. */
  readonly port: number | undefined;
  readonly path: string;
}

/** The disks of a store, in the order of the command line. Paths are absolute. */
export type Volumes =
  | { readonly kind: 'folders'; readonly paths: readonly string[] }
  | { readonly kind: 'hosts'; readonly disks: readonly HostVolume[] };

/**
 * Expands the ranges in the arguments of `s3d server`.
 * @param source what gave them, for messages
 * @throws UsageError
 */
export function parseVolumes(words: readonly string[], source: string): Volumes {
  const items: string[] = [];
  for (const word of words) {
    items.push(...expandText(word, source).map(String));
    if (items.length > maxNodes) throw refusal(`${source}: at most ${maxNodes} disks are allowed`);
  }
  const urls = items.filter((item) => /^[a-z]+:\/\//i.test(item));
  if (urls.length === items.length) return { kind: 'hosts', disks: urls.map((url) => parseUrl(url, source)) };
  if (urls.length > 0) throw refusal(`${source}: give either folders or URLs, not both`);
  const paths = items.map((item) => parsePath(item, source));
  checkDistinct(paths, source);
  return { kind: 'folders', paths };
}

/** Returns the folders or URLs as `-disks` of `s3d recover` takes them. */
export function volumesText(volumes: Volumes): string {
  if (volumes.kind === 'folders') return volumes.paths.join();
  const urlOf = ({ scheme, host, port, path }: HostVolume): string =>
    `${scheme}://${host.includes(':') ? `[${host}]` : host}${port === undefined ? '' : `:${port}`}${path}`;
  return volumes.disks.map(urlOf).join();
}

function parseUrl(text: string, source: string): HostVolume {
  // `URL` would encode the path, and drop a port that is the scheme's default.
  const [, scheme, address, name, port, path] =
    /^(https?):\/\/(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?(\/.*)$/i.exec(text) ?? [];
  const host = address ?? name;
  if (host === undefined || path === undefined || Number(port) < 1 || Number(port) > 65_535)
    throw refusal(`${source}: expected URLs such as http://host1/data1, without user and password`);
  return {
    scheme: scheme?.toLowerCase() === 'https' ? 'https' : 'http',
    host: host.toLowerCase(),
    port: port === undefined ? undefined : Number(port),
    path: parsePath(path, source),
  };
}

function parsePath(text: string, source: string): string {
  const problem = /^$|\p{Cc}/u.test(text)
    ? 'a path is empty or has a control character'
    : unexpandedPath(text, '.');
  if (problem !== undefined) throw refusal(`${source}: ${problem}`);
  const path = resolve(text);
  if (isDevicePath(path))
    throw refusal(`${source}: '${text}' can't hold a store; give the folder at which a disk is mounted`);
  if (path.split('/').includes(ownFolder))
    throw refusal(`${source}: give the folder above ${ownFolder}, not '${text}'`);
  return path;
}
