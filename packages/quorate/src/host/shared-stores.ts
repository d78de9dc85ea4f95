// Hot reload and per-route bundles run one `openStore` call several times in a process. Calls with the same
// directory and options share a store, which closes with its last handle.
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { QuorateError, sharedState } from '@quorate/core'
import type { AbortOptions, Closeable } from '@quorate/core'
import type { StoreOptions } from './options.ts'

interface SharedStore {
  readonly options: StoreOptions
  readonly opening: Promise<Closeable>
  handles: number
  closing?: Promise<void>
}

/** By the directory of the host. */
const stores = sharedState('open-stores', () => new Map<string, SharedStore>())

/** Whether this process has opened, or is opening, the store of a host. */
export function isOpenInProcess(data: string, id: string): boolean {
  return stores.has(resolve(data, id))
}

/**
 * Returns a handle of the store that this process has open with these options, or else of the result of `open`.
 *
 * @throws QuorateError `STORAGE_LOCKED` if this process has the store open with other options
 */
export async function openShared<S extends Closeable>(
  given: StoreOptions,
  open: () => Promise<S>,
): Promise<S> {
  if (given.data === undefined) return open()
  // Each caller has its own signal.
  const options = { ...given, signal: undefined, data: resolve(given.data), id: given.id ?? 'a' }
  const directory = resolve(options.data, options.id)
  for (;;) {
    const existing = stores.get(directory)
    const shared = existing ?? { options, opening: open(), handles: 0 }
    stores.set(directory, shared)
    const forget = (): void => {
      if (stores.get(directory) === shared) stores.delete(directory)
    }
    const store = await (shared.opening as Promise<S>).catch((error: unknown) => {
      forget()
      if (existing === undefined) throw error
    })
    if (store === undefined) continue
    if (existing === undefined) return handleOf(store, shared, forget)
    if (shared.closing === undefined && store.status === 'open') {
      if (isDeepStrictEqual(options, shared.options)) return handleOf(store, shared, forget)
      throw new QuorateError(
        'STORAGE_LOCKED',
        `this process already has ${directory} open with other options; close it first or restart. Under hot reload, open it once: globalThis.store ??= openStore(…)`,
      )
    }
    // A failed store holds its directory and ports until it is closed.
    await (shared.closing ??= store.close()).catch(() => undefined)
    forget()
  }
}

function handleOf<S extends Closeable>(store: S, shared: SharedStore, forget: () => void): S {
  shared.handles++
  let closing: Promise<void> | undefined
  const release = async (how?: AbortOptions): Promise<void> => {
    if (--shared.handles > 0) return
    shared.closing = store.close(how).finally(forget)
    await shared.closing
  }
  const close = (how?: AbortOptions): Promise<void> => (closing ??= release(how))
  return {
    ...store,
    get status() {
      return closing !== undefined && shared.handles > 0 ? 'closed' : store.status
    },
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}
