import { randomBytes } from 'node:crypto';
import { StandIn, type StandInKind } from '../../../s3/testing/stand_in/stand_in.ts';
import { Random } from '../../sim/random.ts';
import { Player } from './player.ts';
import { enable, suspend, tagging } from './scripts.ts';

const keySets = [['k'], ['a', 'a/b'], ['x', '/x', 's%2Ar'], ['k', 'm', 'a', 'a/b', 'x', '/x', 's%2Ar']];

/** Draws a script. It is played against a stand-in meanwhile, so that most steps name versions that exist. */
export async function randomScript(kind: StandInKind, seed: number): Promise<string[]> {
  const random = new Random(seed);
  const standIn = new StandIn({ kind, clock: () => 0, randomBytes });
  const player = new Player((request) => standIn.answer(request), 'drawn');
  const keys = random.pick(keySets);
  const steps: string[] = [];
  async function add(step: string): Promise<void> {
    steps.push(step);
    await player.play(step);
  }
  await add('PUT');
  if (random.chance(0.4)) await add(enable);
  while (steps.length < 100) {
    const key = random.pick(keys);
    const history = standIn.history('drawn', decodeURIComponent(key).replace(/^\//, ''));
    const id = player.nameOf(random.pick([...history.map(({ versionId }) => versionId), 'null']));
    const exists = history.some(({ versionId }) => player.nameOf(versionId) === id);
    const put = `PUT ${key} | content-type: a/b | =${steps.length}`;
    const filter = `prefix=${random.pick(['', '', key])}${random.pick(['', '&delimiter=/'])}`;
    const step = random.pick([
      ...[put, put, put, `DELETE ${key}`, `DELETE ${key}`, `DELETE ${key}?versionId=${id}`],
      ...['GET', 'HEAD'].flatMap((method) => [`${method} ${key}`, `${method} ${key}?versionId=${id}`]),
      ...(exists ? [`PUT ${key}?tagging&versionId=${id} | ${tagging}`, `DELETE ${key}?versionId=${id}`] : []),
      `GET ${key}?tagging&versionId=${id}`,
      `LIST ?versions&${filter}&max-keys=${random.pick([2, 3, 1000])}`,
      `LIST ?${filter}`,
      random.pick([enable, enable, suspend]),
    ]);
    await add(step);
    // SeaweedFS removes empty directories by its clock, so this one must never become empty.
    if (kind === 'seaweedfs' && !standIn.history('drawn', 'a/c')[0] && standIn.history('drawn', 'a/b')[0])
      await add('PUT a/c | =stays');
  }
  return [...steps, 'LIST ?versions', 'LIST ?prefix='];
}
