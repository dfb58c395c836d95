import { describe, expect, it } from 'vitest';
import { adviceIn, announcedLossMs } from './advice.ts';

describe('advice', () => {
  it.each([
    ["mount an empty one, and run '/opt/bin/s3d disk replace /mnt/a'", ['disk', 'replace', '/mnt/a']],
    ['if it is a new one, run: s3d disk replace /mnt/a', ['disk', 'replace', '/mnt/a']],
    ["run `s3d disk replace '/mnt/a b'`", ['disk', 'replace', '/mnt/a b']],
    ['Run this:\n\n  s3d recover -disks /a,/b\n', ['recover', '-disks', '/a,/b']],
  ])('finds the command in: %s', (message, words) => {
    expect(adviceIn(message).commands).toMatchObject([{ words }]);
  });

  it('passes over commands that only show something, or make a new store', () => {
    expect(
      adviceIn("see 's3d admin heal status' and 's3d admin health', or run 's3d init'").commands,
    ).toEqual([]);
  });

  it('notes the conditions of a command, and its host', () => {
    expect(adviceIn("mount their disks, or if they are lost, stop s3d and run 's3d recover'")).toMatchObject({
      mount: true,
      commands: [{ needsStop: true, condition: 'loss' }],
    });
    expect(adviceIn('if it is lost, wait; run `s3d disk replace /a` on 10.0.0.2.').commands).toMatchObject([
      { needsStop: false, condition: 'none', host: '10.0.0.2' },
    ]);
  });

  it('knows advice that gives something up', () => {
    expect(
      adviceIn("only if you give the newer changes up, run 's3d admin db accept-older'").commands,
    ).toMatchObject([{ condition: 'sacrifice' }]);
    expect(
      adviceIn("Recover newer metadata, or do without these keys by 's3d admin migrate cancel'").commands,
    ).toMatchObject([{ condition: 'sacrifice' }]);
  });

  it('takes a loss as announced only by a warning, and only after the time of the state', () => {
    const state = 'The store will have the state of 1970-01-01T00:00:07.000Z, from replica 1.\n';
    const warning = 'warning: this state comes from an older copy of the database: it lacks changes';
    expect(announcedLossMs(`${state}warning: the missing disks may hold a newer state`)).toBe(Infinity);
    expect(announcedLossMs(state + warning)).toBe(7000);
    expect(announcedLossMs(warning)).toBe(-Infinity);
  });

  it('finds a file that is to be removed', () => {
    expect(adviceIn('s3d: /a/b.pem: holds no certificate; remove it to have it made anew').remove).toBe(
      '/a/b.pem',
    );
    expect(adviceIn('s3d: /a/ca.key: holds no key; restore it').remove).toBeUndefined();
  });

  it('tells the advice to restart from a mention', () => {
    expect(adviceIn('repair those disks, and restart s3d').restart).toBe(true);
    expect(adviceIn('s3d uses the disk within seconds, without a restart').restart).toBe(false);
  });
});
