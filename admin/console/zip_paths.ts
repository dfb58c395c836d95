/** File systems allow 255 bytes in a name. The rest is for the number that tells equal names apart. */
const maxNameBytes = 240;
const maxExtensionLength = 16;
const forbidden = /[\p{Cc}\\:*?"<>|]/gu;
const windowsDevice = /^(?:con|prn|aux|nul|conin\$|conout\$|(?:com|lpt)[\d¹²³]) *(?:\.|$)/i;

interface Folder {
  readonly id: number;
  readonly name: string;
}

/**
 * Gives keys their paths in a zip. On Linux, macOS and Windows, each path stays inside the folder that the zip is
 * unpacked in, and names a file of its own.
 */
export class ZipPaths {
  /** By the ID of the parent and the name in the key. */
  readonly #folders = new Map<string, Folder>();
  /** How often a name was wanted, by the ID of the parent and the folded name. */
  readonly #taken = new Map<string, number>();

  /** Number of files and folders so far. */
  get size(): number {
    return this.#taken.size;
  }

  /** Returns the path for a key. With `isFolder`, the key ends with a slash, and so does the path. */
  add(key: string, { isFolder = false } = {}): string {
    const segments = key.split('/');
    const last = segments.pop() ?? '';
    let parent = 0;
    const names = segments.map((segment) => {
      const place = `${parent}/${segment}`;
      const folder = this.#folders.get(place) ?? {
        id: this.#folders.size + 1,
        name: this.#take(parent, segment),
      };
      this.#folders.set(place, folder);
      parent = folder.id;
      return folder.name;
    });
    return [...names, isFolder ? '' : this.#take(parent, last)].join('/');
  }

  #take(parent: number, segment: string): string {
    const { stem, extension } = safeName(segment);
    const placeOf = (name: string): string => `${parent}/${folded(name)}`;
    let name = stem + extension;
    const wanted = placeOf(name);
    let count = this.#taken.get(wanted) ?? 1;
    while (this.#taken.has(placeOf(name))) name = `${stem} (${++count})${extension}`;
    this.#taken.set(placeOf(name), 1).set(wanted, count);
    return name;
  }
}

/** Returns the same text for names that macOS or Windows take for the same. */
function folded(name: string): string {
  return name.normalize('NFD').toLowerCase().toUpperCase().normalize('NFD');
}

function safeName(segment: string): { readonly stem: string; readonly extension: string } {
  // Windows drops dots and spaces at the end of a name. This also changes `.` and `..`.
  const plain = segment.replace(forbidden, '_').replace(/[. ]$/, '_') || '_';
  const name = windowsDevice.test(plain) ? `_${plain}` : plain;
  const dot = name.lastIndexOf('.');
  const extension = dot > 0 && name.length - dot <= maxExtensionLength ? name.slice(dot) : '';
  const stem = name.slice(0, name.length - extension.length);
  if (Buffer.byteLength(name) <= maxNameBytes) return { stem, extension };
  const room = new Uint8Array(maxNameBytes - Buffer.byteLength(extension) - 1);
  return { stem: `${stem.slice(0, new TextEncoder().encodeInto(stem, room).read)}_`, extension };
}
