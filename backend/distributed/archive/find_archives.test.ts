import { randomBytes } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { ArchiveDamagedError, ArchiveUnavailableError } from '../../../s3db/backup/archive/archive_store.ts';
import { foundOn, openArchive, secret } from '../testing/archive_cluster.ts';
import { MemoryNode } from '../testing/memory_node.ts';
import { subsets } from '../wrong_shards/candidates.ts';
import { findArchives } from './find_archives.ts';

const text = 'the name of an object '.repeat(100);
const bytes = Buffer.from(text);

function falsify(node: MemoryNode, from = 0): void {
  for (const { blocks } of node.shards.values()) blocks[0]?.set(randomBytes(8), from);
}

describe('the archive without a database', () => {
  it.each([
    { data: 1, parity: 0 },
    { data: 1, parity: 2 },
    { data: 2, parity: 2 },
    { data: 8, parity: 4 },
  ])('is read from K disks of $data+$parity', async (rs) => {
    const { cluster, archive } = await openArchive(rs);
    await cluster.write(3);
    const files = Object.fromEntries(
      [0, 1, 5000, 2_200_001].map((size) => [size, randomBytes(size).toString('latin1')]),
    );
    for (const [name, body] of Object.entries(files))
      await archive.history('h').put(name, Buffer.from(body, 'latin1'));
    for (const left of [...subsets(cluster.nodes, rs.data)].slice(-6))
      expect(await foundOn(left)).toEqual({ h: files });
  });

  it('survives M failed disks in each erasure set', async () => {
    const { cluster, archive } = await openArchive({ data: 2, parity: 2 }, 8);
    for (const node of cluster.nodes) Object.assign(node, { set: node.id % 2, setSize: 4 });
    await archive.history('h').put('a', bytes);
    for (const left of [cluster.nodes.slice(0, 4), cluster.nodes.slice(4)])
      expect(await foundOn(left)).toEqual({ h: { a: text } });
  });

  it('keeps histories apart, lists more than a page, and refuses changes', async () => {
    const { cluster, archive } = await openArchive();
    const old = archive.history('old');
    for (let i = 0; i < 40; i++) await old.put(String(i), bytes);
    await cluster.clock.advance(1000);
    await archive.history('new').put('0', bytes);
    const { histories } = await findArchives({ nodes: cluster.nodes, secret });
    expect(histories.map(({ history }) => history)).toEqual(['new', 'old']);
    expect(await histories[1]?.store.list()).toHaveLength(40);
    expect(await histories[0]?.store.get('1')).toBeUndefined();
    await expect(histories[0]?.store.delete('0')).rejects.toThrow('only a running store');
  });

  it('reports files with too few shards, and nodes that fail', async () => {
    const { cluster, archive } = await openArchive();
    await archive.history('h').put('a', bytes);
    vi.spyOn(cluster.node(1), 'scan').mockRejectedValue(new Error('gone'));
    expect(await findArchives({ nodes: cluster.nodes.slice(0, 2), secret })).toMatchObject({
      histories: [
        { history: undefined, unreadable: [{ writtenMs: cluster.clock.nowMs(), shards: 1, needed: 2 }] },
      ],
      silent: [{ node: 1 }],
    });
  });

  it('reveals nothing without the secret', async () => {
    const { cluster, archive } = await openArchive({ data: 1, parity: 0 });
    await archive.history('the history').put('the file', bytes);
    const stored = Buffer.concat([...cluster.node(0).shards.values()].flatMap(({ blocks }) => blocks));
    expect(stored.toString('latin1')).not.toMatch(/the (?:name|file|history)/);
    const { histories } = await findArchives({ nodes: cluster.nodes, secret: randomBytes(32) });
    expect(histories[0]?.unreadable[0]?.reason).toContain('another cluster.secret');
  });

  it.each([0, 500])('reads around M shards that are wrong at byte %i', async (from) => {
    for (const wrong of subsets([0, 1, 2, 3], 2)) {
      const { cluster, archive } = await openArchive();
      await archive.history('h').put('a', bytes);
      for (const id of wrong) falsify(cluster.node(id), from);
      expect(await foundOn(cluster.nodes)).toEqual({ h: { a: text } });
    }
  });

  it('uses the right one of two copies of a shard, and never returns wrong bytes', async () => {
    const { cluster, archive } = await openArchive();
    await archive.history('h').put('a', bytes);
    const copy = new MemoryNode(9);
    for (const [key, shard] of cluster.node(0).shards) copy.shards.set(key, structuredClone(shard));
    falsify(cluster.node(0), 500);
    const left = cluster.nodes.slice(0, 2);
    await expect(foundOn(left)).rejects.toThrow(ArchiveDamagedError);
    expect(await foundOn([...left, copy])).toEqual({ h: { a: text } });
  });

  it("doesn't wait for disks that hang, and doesn't take their silence for damage", async () => {
    const { cluster, archive } = await openArchive();
    await archive.history('h').put('a', bytes);
    for (const id of [0, 1]) cluster.node(id).onGet = { kind: 'stall', afterBytes: 0 };
    const [found] = (await findArchives({ nodes: cluster.nodes, secret, clock: cluster.clock })).histories;
    expect(await found?.store.get('a')).toEqual(bytes);
    for (const id of [0, 1, 2]) cluster.node(id).die();
    await expect(found?.store.get('a')).rejects.toThrow(ArchiveUnavailableError);
  });
});
