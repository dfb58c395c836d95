import { onTestFinished } from 'vitest';
import { Site } from './site.ts';

/** Opens a site for the running test, and points the remote of `near` at it. Both have the clock of `near`. */
export async function openFar(near: Site, kind: 's3d' | 'other'): Promise<Site> {
  const far = await Site.open({ clock: () => near.nowMs });
  onTestFinished(() => far[Symbol.asyncDispose]());
  near.connect(far, kind);
  return far;
}

/** Opens a site that replicates all new versions, and its destination. */
export async function openRoute(kind: 's3d' | 'other'): Promise<[near: Site, far: Site]> {
  const near = await Site.open();
  onTestFinished(() => near[Symbol.asyncDispose]());
  const far = await openFar(near, kind);
  await near.setRules({});
  return [near, far];
}
