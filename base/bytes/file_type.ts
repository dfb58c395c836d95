import mime from 'mime';

/** Returns the media type that the extension of a file's name stands for, or undefined if it is unknown. */
export function typeOfName(path: string): string | undefined {
  // Without a folder, the library takes a name like `html` for an extension.
  return mime.getType(`/${path}`) ?? undefined;
}
