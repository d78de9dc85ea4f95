// Estimates how much of a store a backup has read, from the shards that it has completed.

/** Expects the shard that is being read to be as large as the completed ones. */
export class ShardProgress {
  readonly #shards: number
  #done = { shards: 0, bytes: 0 }
  #bytes = 0

  constructor(shards: number) {
    this.#shards = shards
  }

  /** From 0 to 1. */
  get progress(): number {
    const { shards, bytes } = this.#done
    const part = bytes === 0 ? 0 : Math.min(1, (this.#bytes * shards) / bytes)
    return Math.min(1, (shards + part) / Math.max(1, this.#shards))
  }

  add(bytes: number): void {
    this.#bytes += bytes
  }

  endShard(): void {
    this.#done = { shards: this.#done.shards + 1, bytes: this.#done.bytes + this.#bytes }
    this.#bytes = 0
  }
}
