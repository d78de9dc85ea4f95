// Hot reload and per-route bundles run one `openStore` call several times in a process. Calls with the same
// directory and options share a store, which closes with its last handle and runs the code of the latest call.
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { StoreDefinition } from '@quorate/cluster'
import { QuorateError } from '@quorate/core'
import type { AbortOptions, Closeable, Logger } from '@quorate/core'
import { sharedState } from '@quorate/core/internal'
import { ReloadableCode, withoutCode } from './hot-reload.ts'
import type { StoreOptions } from './options.ts'

/** What this file needs of an open store. */
interface Shareable extends Closeable {
  readonly host: { readonly logger: Logger }
  use(definition: StoreDefinition): unknown
}

interface SharedStore {
  readonly options: StoreOptions
  readonly opening: Promise<Shareable>
  readonly code: ReloadableCode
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
export async function openShared<S extends Shareable>(
  given: StoreOptions,
  open: (options: StoreOptions) => Promise<S>,
): Promise<S> {
  if (given.data === undefined) return open(given)
  // Each caller has its own signal.
  const options = { ...given, signal: undefined, data: resolve(given.data), id: given.id ?? 'a' }
  const directory = resolve(options.data, options.id)
  for (;;) {
    const existing = stores.get(directory)
    const code = new ReloadableCode(given)
    const shared: SharedStore = existing ?? {
      options,
      code,
      opening: open(code.options),
      handles: 0,
    }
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
      const outcome = reopen(shared, options)
      if (outcome === 'share') return handleOf(store, shared, forget)
      if (outcome === 'refuse')
        throw new QuorateError(
          'STORAGE_LOCKED',
          `this process already has ${directory} open with other options; close it first or restart. Under hot reload, create parts such as raft() in a separate module`,
        )
      store.host.logger.warn(
        { directory },
        'restarting the host, because openStore was called with changed stores',
      )
    }
    // A failed store holds its directory and ports until it is closed.
    await (shared.closing ??= store.close()).catch(() => undefined)
    forget()
  }
}

/** Decides a repeated call, and loads its functions if it shares the store. */
function reopen(
  { code, options: first }: SharedStore,
  options: StoreOptions,
): 'share' | 'restart' | 'refuse' {
  if (!isDeepStrictEqual(withoutCode(options), withoutCode(first)) || !code.isCoveredBy(options))
    return 'refuse'
  if (code.reload(options)) return 'share'
  // The application's own storage or transport cannot be opened a second time.
  return (options.storage ?? options.transport) === undefined ? 'restart' : 'refuse'
}

function handleOf<S extends Shareable>(store: S, shared: SharedStore, forget: () => void): S {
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
    use(definition: StoreDefinition) {
      shared.code.noteUse(definition)
      return store.use(definition)
    },
    get status() {
      return closing !== undefined && shared.handles > 0 ? 'closed' : store.status
    },
    close,
    [Symbol.asyncDispose]: () => close(),
  }
}
