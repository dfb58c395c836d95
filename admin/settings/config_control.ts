import type { ConfigKey, ConfigValues, ShownConfig } from './api.ts';

/** Reads and changes the settings that all processes of a store share. Throws the errors of `s3db/errors.ts`. */
export interface ConfigControl {
  show(): Promise<ShownConfig>;
  describe(): readonly ConfigKey[];
  /**
   * Stores all changes or none. The value null returns a key to the file's value.
   * @throws ControlRefusedError for a key or a value that isn't allowed
   */
  change(changes: ConfigValues): Promise<void>;
}
