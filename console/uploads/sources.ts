/** Finds the files that the person dropped or chose, and opens them again after a reload. */

/** Maximum number of unfinished uploads. */
export const maxFiles = 50_000;
export const tooManyFiles = `At most ${maxFiles} files can wait for upload. Nothing was added.`;

/** Handle of the File System Access API. Only Chromium gives one for dropped files. */
type Handle = (FileSystemFileHandle | FileSystemDirectoryHandle) & {
  queryPermission(): Promise<PermissionState>;
  requestPermission(): Promise<PermissionState>;
};

export interface FileLocation {
  /** Path of the file, beginning with the name of the dropped file or folder. */
  readonly path: string;
  /** Handle of the dropped file or folder. */
  readonly root?: Handle | undefined;
}

export interface Source extends FileLocation {
  readonly file: File;
}

/** Returns all files of a drop. It must be called during the event, because the browser empties `transfer` afterwards. */
export async function droppedFiles(transfer: DataTransfer): Promise<Source[]> {
  const items = Array.from(transfer.items)
    .filter(({ kind }) => kind === 'file')
    .map((item: DataTransferItem & { getAsFileSystemHandle?: () => Promise<Handle | null> }) => ({
      entry: item.webkitGetAsEntry(),
      file: item.getAsFile(),
      // Without a handle the upload still works, and asks for its file after a reload. Over plain HTTP, asking for one
      // ends the tab in Chromium.
      handle: isSecureContext ? item.getAsFileSystemHandle?.().catch(() => null) : undefined,
    }));
  const sources: Source[] = [];
  for (const { entry, file, handle } of items) {
    const root = (await handle) ?? undefined;
    if (entry?.isDirectory === true) {
      for await (const source of filesUnder(entry, entry.name)) {
        if (sources.push({ ...source, root }) > maxFiles) throw new Error(tooManyFiles);
      }
    } else if (file !== null) sources.push({ file, path: file.name, root });
  }
  return sources;
}

async function* filesUnder(entry: FileSystemEntry, path: string): AsyncGenerator<Source> {
  if (entry.isFile) {
    yield {
      path,
      file: await new Promise<File>((resolve, reject) =>
        (entry as FileSystemFileEntry).file(resolve, reject),
      ),
    };
    return;
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  while (true) {
    const batch = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject),
    );
    if (batch.length === 0) return;
    for (const child of batch) yield* filesUnder(child, `${path}/${child.name}`);
  }
}

/** Opens the browser's file chooser. Returns no files if the person cancels. */
export async function chooseFiles(kind: 'file' | 'files' | 'folder'): Promise<Source[]> {
  const input = document.createElement('input');
  Object.assign(input, {
    type: 'file',
    hidden: true,
    multiple: kind === 'files',
    webkitdirectory: kind === 'folder',
  });
  document.body.append(input);
  await new Promise((resolve) => {
    input.onchange = input.oncancel = resolve;
    input.click();
  });
  input.remove();
  return Array.from(input.files ?? [], (file) => ({ file, path: file.webkitRelativePath || file.name }));
}

/** Opens a file again. Returns undefined if it is gone or the browser doesn't allow it. */
export async function reopen({ root, path }: FileLocation): Promise<File | undefined> {
  if (root === undefined || (await root.queryPermission()) !== 'granted') return undefined;
  try {
    if (root.kind === 'file') return await root.getFile();
    const names = path.split('/');
    let folder: FileSystemDirectoryHandle = root;
    for (const name of names.slice(1, -1)) folder = await folder.getDirectoryHandle(name);
    return await (await folder.getFileHandle(names.at(-1) ?? '')).getFile();
  } catch (error) {
    // The browser throws a TypeError for names that it considers unsafe.
    if (error instanceof DOMException || error instanceof TypeError) return undefined;
    throw error;
  }
}
