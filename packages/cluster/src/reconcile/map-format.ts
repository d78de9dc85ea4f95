// Keeps earlier releases off a shard map that has a feature which they lack. They would skip its log entries and derive
// another map, but they refuse its snapshot. So every replica takes a snapshot when the format of the map changes.
import type { CallOptions, Replica } from '@quorate/core'
import { formatOf } from '../map/map-machine.ts'
import type { ReconcilerContext } from './context.ts'

/** The format in which this host has stored its replica of the map. */
export class MapFormat {
  readonly #context: ReconcilerContext
  #stored:
    | { readonly replica: Replica; readonly format: string; readonly done: Promise<unknown> }
    | undefined

  constructor(context: ReconcilerContext) {
    this.#context = context
  }

  /** Takes a snapshot in the background if one is due. The next call retries a failure. */
  update(): void {
    this.#store().catch((error: unknown) =>
      this.#context.store.host.logger.debug({ error }, 'the shard map has no current snapshot yet'),
    )
  }

  /** Waits for a snapshot that is due. */
  close(): Promise<void> {
    return this.#store().catch(() => {})
  }

  /** Resolves once the format of the committed map is durable here, or at once without a replica. */
  async confirm(options: CallOptions): Promise<void> {
    await this.#context.map()?.replica.readBarrier('quorum', options)
    await this.#store()
  }

  async #store(): Promise<void> {
    const map = this.#context.map()
    if (map === undefined) return
    const { replica, machine } = map
    const format = formatOf(machine.placement, false)
    if (format === 'first') return
    if (this.#stored?.replica !== replica || this.#stored.format !== format) {
      // The machine reports a change while it applies the entry, which a snapshot would not include yet.
      const done = new Promise<void>((next) => this.#context.store.host.clock.defer(next)).then(
        () => replica.takeSnapshot(),
      )
      this.#stored = { replica, format, done }
      done.catch(() => (this.#stored = undefined))
    }
    await this.#stored.done
  }
}
