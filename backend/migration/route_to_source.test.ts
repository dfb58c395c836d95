import { describe, expect, onTestFinished, test } from 'vitest';
import { createHarness } from '../../s3/testing/harness.ts';
import { recordChange } from './tombstones.ts';
import { MigrationWorker } from './worker.ts';
import { Site, unreachable, writing } from '../replication/testing/site.ts';

const { bucket } = writing;

describe.each(['s3d', 'other'] as const)('a migration from a store of the kind %s', (kind) => {
  /** The remotes `far` and `old` both lead to the source. Rules use `far`. */
  async function open() {
    const [here, old, third] = await Promise.all([
      Site.open({ observers: [() => recordChange] }),
      Site.open(),
      Site.open(),
    ]);
    const worker = new MigrationWorker(here.context);
    here.context.migration.source = worker.migrationSource;
    onTestFinished(async () => {
      await worker.close();
      for (const site of [here, old, third]) await site[Symbol.asyncDispose]();
    });
    await old.put('k', 'old');
    here.connect(old, kind);
    here.remotes.stores.set('old', createHarness({ backend: old.engine }));
    const start = (remote: string, continues = false) =>
      worker.control.start({ ...writing, remote, continues, settings: new Map() });
    const verify = async () => {
      await worker.runNow();
      await worker.control.verify(bucket);
      await worker.runNow();
      return (await worker.control.status(bucket))?.state;
    };
    return { here, old, third, worker, start, verify };
  }

  test.each(['far', 'old'])('and a rule back to it refuse each other (remote %s)', async (remote) => {
    const { here, start } = await open();
    await here.setRules({});
    await expect(start(remote)).rejects.toThrow('the source of its migration');
    await here.setRules({ isEnabled: false });
    await start(remote);
    await expect(here.setRules({})).rejects.toThrow('the source of its migration');
    await here.setRules({ destination: 'another' });
  });

  test('allows a rule to a third store, until its remote leads to the source', async () => {
    const { here, old, third, start, verify, worker } = await open();
    here.connect(third, kind);
    await start('old');
    here.network = unreachable;
    await expect(here.setRules({})).rejects.toThrow('could not be compared');
    here.network = undefined;
    await here.setRules({});
    await worker.runNow();
    await here.send();
    expect([await verify(), await third.contents()]).toEqual(['verified', ['k=old']]);
    here.network = (call, apply) => (call.remote === 'far' ? unreachable() : apply());
    await here.setRules({ prefix: 'k' });
    expect(await verify()).toBe('verified');
    here.network = undefined;
    here.connect(old, kind);
    await expect(verify()).rejects.toThrow('the source of its migration');
  });

  test('does not import the replicas of an earlier rule', async () => {
    const { here, old, start, verify, worker } = await open();
    await start('old');
    await verify();
    await worker.control.finish(bucket);
    await worker.runNow();
    await here.setRules({});
    await here.put('k', 'ours');
    old.nowMs += 5000;
    await here.send();
    expect(await old.contents()).toEqual(['k=ours', 'k=old']);
    await here.setRules({ isEnabled: false });
    await start('old', true);
    expect([await verify(), await here.contents()]).toEqual(['verified', ['k=ours', 'k=old']]);
  });
});
