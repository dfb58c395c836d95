/**
 * Description of how content was compressed and encrypted. Part of the content's row.
 * `../content/frames/FORMAT.md` describes the layout.
 */
export interface SealedRow {
  /** Content bytes per frame, except for the last one. */
  readonly frameBytes: number;
  /** Number of bytes in the data store, including authentication tags and the table of frame lengths. */
  readonly storedBytes: number;
  /** Data key. Present if the frames are encrypted. */
  readonly key?: WrappedKey;
  /** Table of frame lengths. Present if some frames are compressed. */
  readonly table?: FrameTable;
}

/**
 * Stored length of each frame, four bytes each, big endian. The table is either in the row (`lengths`) or after the
 * last frame, where it takes `storedBytes`.
 */
export type FrameTable = { readonly lengths: Uint8Array } | { readonly storedBytes: number };

/** Encrypted data key. */
export interface WrappedKey {
  readonly wrapped: Uint8Array;
  /** ID to which the key and the frames are bound, if a transition or replication has copied them to content with another ID. */
  readonly boundTo?: Uint8Array;
  /** Master key with which the data key is encrypted. Absent if it is encrypted with the client's own key (SSE-C). */
  readonly under?: {
    readonly id: string;
    readonly fingerprint: Uint8Array;
    /** Canonical bytes of the KMS encryption context. */
    readonly context?: Uint8Array;
  };
}
