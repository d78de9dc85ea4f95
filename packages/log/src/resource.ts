// The lifecycle that logs, consumers and servers share.
import type { AbortOptions, Closeable, Lifecycle } from '@quorate/core'

/** Something open whose `release` runs once. */
export abstract class Resource {
  status: Lifecycle = 'open'
  #closing: Promise<void> | undefined

  close(options: AbortOptions = {}): Promise<void> {
    if (this.status === 'open') this.status = 'closing'
    this.#closing ??= this.release(options).finally(() => (this.status = 'closed'))
    return this.#closing
  }

  [Symbol.asyncDispose](): ReturnType<Closeable['close']> {
    return this.close()
  }

  protected abstract release(options: AbortOptions): Promise<void>
}
