import type { StandInKind } from '../../s3/testing/stand_in/stand_in.ts';

import { BucketModel, copyOf, type Cause, type Change, type Remembered } from './model.ts';
import { OtherStore } from './other_store.ts';
import type { Setup } from './script.ts';
import { Site, type Backup } from './site.ts';
import type { Store } from './store.ts';
import { World } from './world.ts';

/** A store, and what the model knows of it. */
export interface Party<S extends Store = Store> {
  readonly store: S;
  readonly model: BucketModel;
  backup?: Backup & { readonly model: Remembered; readonly needsSource: boolean };
  /** The store with its tier, once it has one. */
  cold?: { readonly store: OtherStore; readonly endpoint: string };
}

export function isSite(party: Party): party is Party<Site> {
  return party.store instanceof Site;
}

/** The stores of one script. Each s3d knows the other store as the remote `far`. Only east migrates. */
export class Scene implements AsyncDisposable {
  readonly world: World;
  east!: Party<Site>;
  west!: Party;
  /** Whether a cancelled migration may still remove versions whose content had not arrived. */
  isCancelling = false;
  /** Keys that east had when its migration was continued. Only their versions may be reported, or come late. */
  contested = new Set<string>();
  /** Whether the sites were paired while empty, and no step has upset that since. They can then differ only by work in flight. */
  isCalm = false;
  #changes = 0;
  readonly #open = new AsyncDisposableStack();

  private constructor(setup: Setup) {
    this.world = new World(setup);
  }

  static async open(setup: Setup): Promise<Scene> {
    const scene = new Scene(setup);
    const { world } = scene;
    scene.east = {
      store: scene.#open.use(await Site.open(world)),
      model: new BucketModel('east', world.clock),
    };
    await scene.newWest();
    if (setup.versioning !== 'Never')
      for (const { store } of scene.parties) await store.setVersioning(setup.versioning);
    return scene;
  }

  get parties(): Party[] {
    return [this.east, this.west];
  }

  other(party: Party): Party {
    return party === this.east ? this.west : this.east;
  }

  async newWest(): Promise<void> {
    const { world, east } = this;
    const { setup } = world;
    const store =
      setup.west === 's3d'
        ? this.#open.use(await Site.open(world))
        : new OtherStore(world, setup.west, setup);
    this.west = { store, model: new BucketModel('west', world.clock, { keepsIds: store instanceof Site }) };
    await east.store.point('far', world.listen(store));
    if (store instanceof Site) await store.point('far', world.listen(east.store));
  }

  async newCold(kind: StandInKind): Promise<NonNullable<Party['cold']>> {
    const store = new OtherStore(this.world, kind);
    if (this.world.setup.versioning !== 'Never') await store.setVersioning('Enabled');
    return { store, endpoint: this.world.listen(store) };
  }

  newChange(kind: Change['kind'], key: string): Change {
    return { kind, key, rank: ++this.#changes, atMs: this.world.nowMs };
  }

  isMigrating(): Promise<boolean> {
    return this.east.store.has('migration');
  }

  /** The manual has operators stop all writes to a migration's source, also those of its lifecycle rules. */
  async isFrozen(party: Party): Promise<boolean> {
    return party === this.west && (this.isCancelling || (await this.isMigrating()));
  }

  async observe({ store, model }: Party, cause: Cause = { by: 'nothing' }): Promise<void> {
    model.observe(await this.world.withoutOutage(() => store.list()), cause);
  }

  async backUp(party: Party<Site>): Promise<void> {
    const needsSource = party === this.east && (await this.isFrozen(this.west));
    party.backup = { ...(await party.store.backup()), model: copyOf(party.model.now), needsSource };
    party.model.removed.clear();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#open.disposeAsync();
  }
}
