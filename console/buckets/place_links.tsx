import type { VNode } from 'preact';
import type { BucketPlace } from '../../admin/account/buckets_api.ts';
import { Icon } from '../ui/icon.tsx';
import { Name } from '../ui/parts.tsx';
import { hrefOf } from '../ui/route.ts';

/** Links to the folders that are open to the person, each with what they may do there. */
export function PlaceLinks(props: {
  readonly bucket: string;
  readonly places: readonly BucketPlace[];
}): VNode {
  return (
    <ul class="places">
      {props.places.map((place) => (
        <li key={place.prefix}>
          <a href={hrefOf('buckets', { bucket: props.bucket, prefix: place.prefix })}>
            <Icon name="folder" />
            <span class="grow">
              <Name text={place.prefix || 'Whole bucket'} />
            </span>
            <small>{rightsOf(place)}</small>
          </a>
        </li>
      ))}
    </ul>
  );
}

function rightsOf({ list, read, write }: BucketPlace): string {
  if (!list) return 'Upload only';
  if (read) return write ? 'Read and write' : 'Read only';
  return write ? 'List and upload' : 'List only';
}
