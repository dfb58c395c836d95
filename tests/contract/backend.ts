import { afterAll, beforeAll, describe } from 'vitest';
import type { Backend } from '../../backend/backend.ts';
import { bucketCases } from './backend/buckets.ts';
import { copyCases } from './backend/copies.ts';
import { foreignVersionCases } from './backend/foreign_versions.ts';
import { listingCases, neighbourCases } from './backend/listings.ts';
import { memoryCases } from './backend/memory.ts';
import { multipartCases } from './backend/multipart.ts';
import { objectCases } from './backend/objects.ts';
import { ownershipCases } from './backend/ownership.ts';
import { preconditionCases } from './backend/preconditions.ts';
import { bucketRaceCases, raceCases } from './backend/races.ts';
import { settingCases } from './backend/settings.ts';
import { markCases } from './backend/marks.ts';
import { tagListingCases } from './backend/tag_listings.ts';
import { unreadCases } from './backend/unread.ts';
import { versionCases } from './backend/versions.ts';

interface OpenedBackend {
  readonly backend: Backend;
  readonly close: () => Promise<void>;
}

interface BackendAbilities {
  /** If false, buckets come only from the configuration. Tests get them through `takeBucketsFrom`. */
  readonly makesBuckets: boolean;
}

/** Tests that every Backend must pass. */
export function backendContract(
  name: string,
  open: () => Promise<OpenedBackend>,
  abilities: BackendAbilities = { makesBuckets: true },
): void {
  describe(`${name} as a Backend`, () => {
    let opened: OpenedBackend | undefined;
    beforeAll(async () => {
      opened = await open();
    }, 60_000);
    afterAll(async () => {
      await opened?.close();
    }, 60_000);
    const backend = (): Backend => {
      if (opened === undefined) throw new Error('the backend did not open');
      return opened.backend;
    };
    if (abilities.makesBuckets) {
      bucketCases(backend);
      bucketRaceCases(backend);
      settingCases(backend);
      ownershipCases(backend);
      versionCases(backend);
      foreignVersionCases(backend);
      markCases(backend);
      tagListingCases(backend);
      neighbourCases(backend);
    }
    objectCases(backend);
    preconditionCases(backend);
    copyCases(backend);
    listingCases(backend);
    multipartCases(backend);
    raceCases(backend);
    unreadCases(backend);
    memoryCases(backend);
  });
}
