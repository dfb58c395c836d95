export type StandInKind = 'minio' | 'seaweedfs' | 'garage';
export type Quirk = string;
export interface Product { server?: string; quirks: Set<Quirk> }
export const products: Record<StandInKind, Product> = {
  minio: { server: 'MinIO', quirks: new Set(['dropsLeadingSlashes', 'objectHidesFolder']) },
  seaweedfs: { server: 'SeaweedFS 30GB', quirks: new Set(['dropsLeadingSlashes', 'nullStaysLatest', 'listsWholeSeconds']) },
  garage: { quirks: new Set(['noVersions', 'noTags', 'signsRawPath']) },
};
