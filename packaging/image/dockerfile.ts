/** Reads the Dockerfile. Whatever it doesn't know is an error, so that no setting is left out of an image unnoticed. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Stage {
  readonly base: string;
  readonly name: string;
  readonly steps: { readonly keyword: string; readonly rest: string }[];
}

/** Settings of an image, with the field names of the OCI image specification. `Healthcheck` is Docker's addition. */
export interface Settings {
  User?: string;
  WorkingDir?: string;
  Entrypoint?: string[];
  Cmd?: string[];
  StopSignal?: string;
  /** Durations are in nanoseconds. */
  Healthcheck?: { readonly Test: string[] };
  readonly Env: string[];
  readonly Labels: Record<string, string>;
  readonly Volumes: Record<string, object>;
  readonly ExposedPorts: Record<string, object>;
}

/** Returns the files and folders that `.dockerignore` of a checkout lets into the build. */
export function contextEntries(checkout = '.'): string[] {
  const [first, ...rest] = readFileSync(join(checkout, '.dockerignore'), 'utf8')
    .split('\n')
    .filter((line) => /^[^#]/.test(line));
  if (first !== '*' || !rest.every((line) => /^![\w.-]+$/.test(line)))
    throw new Error('.dockerignore must exclude everything, and then name what it includes');
  return rest.map((line) => line.slice(1));
}

/** Splits the text of a Dockerfile into its stages. */
export function parseStages(text: string): Stage[] {
  const stages: Stage[] = [];
  for (const line of text.replaceAll('\\\n', '').split('\n')) {
    if (line === '' || line.startsWith('#')) continue;
    const [keyword = '', ...words] = line.split(' ');
    if (keyword === 'FROM') stages.push({ base: words[0] ?? '', name: words[2] ?? '', steps: [] });
    else stages.at(-1)?.steps.push({ keyword, rest: words.join(' ') });
  }
  return stages;
}

/** Returns what the steps of a stage set, apart from files. */
export function settingsOf({ steps }: Stage): Settings {
  const settings: Settings = { Env: [], Labels: {}, Volumes: {}, ExposedPorts: {} };
  for (const { keyword, rest } of steps) {
    const list = (): string[] => JSON.parse(rest) as string[];
    if (keyword === 'ENV') settings.Env.push(...assignments(rest).map((pair) => pair.join('=')));
    else if (keyword === 'LABEL') Object.assign(settings.Labels, Object.fromEntries(assignments(rest)));
    else if (keyword === 'USER') settings.User = rest;
    else if (keyword === 'WORKDIR') settings.WorkingDir = rest;
    else if (keyword === 'STOPSIGNAL') settings.StopSignal = rest;
    else if (keyword === 'ENTRYPOINT') settings.Entrypoint = list();
    else if (keyword === 'CMD') settings.Cmd = list();
    else if (keyword === 'HEALTHCHECK') settings.Healthcheck = healthcheck(rest);
    else if (keyword === 'VOLUME') for (const path of list()) settings.Volumes[path] = {};
    else if (keyword === 'EXPOSE')
      for (const port of rest.split(' '))
        settings.ExposedPorts[port.includes('/') ? port : `${port}/tcp`] = {};
    else if (keyword !== 'COPY') throw unsupported(`${keyword} ${rest}`);
  }
  return settings;
}

/** Returns the error for a part of the Dockerfile that only a full builder understands. */
export function unsupported(text: string): Error {
  return new Error(`packaging/image doesn't support '${text}' in the Dockerfile`);
}

function assignments(text: string): [string, string][] {
  const assignment = / *([\w.-]+)=(?:"([^"$\\]*)"|([^ "'$\\]+))(?= |$)/gy;
  if (text.replaceAll(assignment, '') !== '') throw unsupported(text);
  return [...text.matchAll(assignment)].map(([, name = '', quoted, bare]) => [name, quoted ?? bare ?? '']);
}

function healthcheck(text: string): { readonly Test: string[] } {
  const fields: Record<string, string> = {
    interval: 'Interval',
    timeout: 'Timeout',
    'start-period': 'StartPeriod',
  };
  const at = text.indexOf('CMD [');
  if (at < 0) throw unsupported(text);
  const flags = text.slice(0, at).match(/\S+/g) ?? [];
  const values = flags.map((flag): [string, number] => {
    const [, name = '', count, unit] = /^--([a-z-]+)=(\d+)([sm]?)$/.exec(flag) ?? [];
    if (name === 'retries' && unit === '') return ['Retries', Number(count)];
    if (fields[name] === undefined || unit === '') throw unsupported(flag);
    return [fields[name], Number(count) * (unit === 'm' ? 60e9 : 1e9)];
  });
  return {
    Test: ['CMD', ...(JSON.parse(text.slice(at + 'CMD'.length)) as string[])],
    ...Object.fromEntries(values),
  };
}
