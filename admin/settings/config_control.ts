/** Values as they are written in a config file, by `table.key`. */
export type ConfigValues = Readonly<Record<string, unknown>>;

/** Value in effect for each key that can change at run time. `file` stands for this process's file or the default. */
export type ShownConfig = Readonly<
  Record<string, { readonly value: unknown; readonly source: 'file' | 'runtime' }>
>;

/** Reads and changes the settings that all processes of a store share. Throws the errors of `s3db/errors.ts`. */
export interface ConfigControl {
  show(): Promise<ShownConfig>;
  /**
   * Stores all changes or none. The value null returns a key to the file's value.
   * @throws ControlRefusedError for a key or a value that isn't allowed
   */
  change(changes: ConfigValues): Promise<void>;
}
