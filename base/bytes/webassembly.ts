/** Compiled WebAssembly module. */
export interface CompiledModule {
  readonly compiledModule: unique symbol;
}

export const webAssemblyPageBytes = 65_536;

export interface WebAssemblyMemory {
  readonly buffer: ArrayBufferLike;
  /**
   * Adds pages, and returns their number before that.
   * @throws RangeError beyond the maximum, or if the system refuses
   */
  grow(pages: number): number;
}

/**
 * Part of the WebAssembly API that is used here. Node provides it, but only the browser type declarations describe it.
 */
interface WebAssemblyApi {
  validate(bytes: Uint8Array): boolean;
  compile(bytes: Uint8Array): Promise<CompiledModule>;
  Memory: new (limits: {
    readonly initial: number;
    readonly maximum: number;
    readonly shared?: boolean;
  }) => WebAssemblyMemory;
  Instance: new (
    module: CompiledModule,
    imports: Readonly<Record<string, Readonly<Record<string, unknown>>>>,
  ) => { readonly exports: Readonly<Record<string, unknown>> };
}

/** WebAssembly API of the runtime. */
export const webAssembly = (globalThis as unknown as { readonly WebAssembly: WebAssemblyApi }).WebAssembly;
