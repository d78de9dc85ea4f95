// The one buffer into which a scrubber reads all files. Shared memory is freed only after every thread that received it
// has collected its garbage. The reading thread rarely does, so a buffer per file would accumulate.

/** Shared memory that grows to fit the largest read. */
export class ReadBuffer {
  #memory: SharedArrayBuffer | undefined

  /** The first `bytes` of the buffer. They overlap all earlier views, so only one read may be in flight. */
  view(bytes: number): Uint8Array {
    // With powers of two, all outgrown buffers together are smaller than the current buffer.
    if (this.#memory === undefined || this.#memory.byteLength < bytes)
      this.#memory = new SharedArrayBuffer(2 ** Math.ceil(Math.log2(bytes)))
    return new Uint8Array(this.#memory, 0, bytes)
  }
}
