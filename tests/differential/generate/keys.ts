import type { Random } from '../../sim/random.ts';
import type { Subject } from '../step.ts';

const plainKeys = ['a.txt', 'b', 'public/a.txt', 'public/deep/c.jpg', 'private/a.txt', 'private/d'];
const oddKeys = [
  ...[
    'a//b',
    'c//',
    './d',
    'e/./f',
    'e/../f',
    '..',
    'g/..',
    'h/ .. /i',
    'j\\..\\k',
    'l\\m',
    '...',
    '.hidden',
    'n.',
  ],
  ...['folder/', 'public/', 'public/deep/', 'public', 'b/below', 'a.txt.bak', 'public-', 'public0'],
  ...[
    'Gehälter/ü',
    'u\u0308',
    '日本/語',
    '😀',
    '\uFF5E',
    'o p',
    ' q',
    'r ',
    's+t',
    'u%2Fv',
    'w?x#y',
    'z&<>"\'',
    '~!*()=,;:@$',
    'tab\t',
  ],
  ...[
    'x'.repeat(255),
    'x'.repeat(256),
    'ä'.repeat(128),
    `${'y'.repeat(200)}/`.repeat(4) + 'z',
    `${'y'.repeat(204)}/`.repeat(5) + 'z',
  ],
];

/** Returns the keys of an episode. They are few, so that its requests meet. */
export function drawKeys(random: Random, { subject, name }: { subject: Subject; name: string }): string[] {
  if (subject === 'access') return [...plainKeys, `home/${name}user0/a`];
  if (subject !== 'keys') return plainKeys;
  return Array.from({ length: 9 }, (_, at) => random.pick(at < 3 ? plainKeys : oddKeys));
}
