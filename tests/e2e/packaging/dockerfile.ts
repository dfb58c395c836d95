import { runStages } from '../../../packaging/image/stages.ts';

export { contextEntries } from '../../../packaging/image/dockerfile.ts';

/** File system and settings of an image. */
export interface Image {
  readonly root: string;
  readonly env: Record<string, string>;
  readonly user: string;
  readonly cwd: string;
  readonly volumes: string[];
  readonly entrypoint: string[];
  readonly healthcheck: string[];
}

/** Builds the image below `folder`, as files. `node_modules` of this checkout replaces `npm ci`. */
export async function buildImage(folder: string, target?: 'minio'): Promise<Image> {
  const reused = { 'npm ci': 'node_modules' };
  const { root, settings } = await runStages(folder, { checkout: '.', reused, target });
  return {
    root,
    env: Object.fromEntries(settings.Env.map((variable) => variable.split(/=(.*)/, 2) as [string, string])),
    user: settings.User ?? '0:0',
    cwd: settings.WorkingDir ?? '/',
    volumes: Object.keys(settings.Volumes),
    entrypoint: settings.Entrypoint ?? [],
    healthcheck: settings.Healthcheck?.Test.slice(1) ?? [],
  };
}
