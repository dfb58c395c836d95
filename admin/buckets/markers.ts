import { ownText } from '../../base/files/text_file.ts';
import { invalidParameter } from '../http/validation.ts';

/** Position in a listing: an object key, and the ID of one of its versions or uploads. Without a key, there is none. */
interface Position {
  readonly key?: string | undefined;
  readonly id?: string | undefined;
}

/** Returns the marker of the next page, or null after the last. */
export function writeMarker({ key, id = '' }: Position): string | null {
  return key === undefined
    ? null
    : [key, id].map((text) => Buffer.from(text).toString('base64url')).join('.');
}

/** @throws BackendError InvalidArgument */
export function readMarker(marker: string | undefined): Position {
  if (marker === undefined) return {};
  const [key, id] = marker.split('.', 2).map((text) => ownText(Buffer.from(text, 'base64url')));
  if (writeMarker({ key, id }) !== marker)
    throw invalidParameter('marker', 'expected next_marker of the previous page');
  return { key, id: id === '' ? undefined : id };
}
