import type { NewKeyRequest, RecoveryStatus } from './api.ts';

export interface RecoveryKeyControl {
  status(): Promise<RecoveryStatus>;
  /**
   * Returns a new recovery key. The disks get their files within seconds.
   * @throws ControlRefusedError
   */
  makeKey(request: NewKeyRequest): Promise<string>;
}
