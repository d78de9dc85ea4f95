// A store in one call: checks the options, starts the host, and returns the application's handle of it.
import { abortError } from '@quorate/core'
import { warnOfWildcard } from '@quorate/core/internal'
import { loadClients } from '../client/connect.ts'
import { copyOptions, onDemand } from '../process/on-demand.ts'
import { checkStoreOptions } from './checks.ts'
import { checkingTimers } from './fake-timers.ts'
import type { StoreOptions } from './options.ts'
import { checkServiceOptions } from './service-checks.ts'
import { openShared } from './shared-stores.ts'
import type { OpenOptions, OpenedStore, ServingStore } from './store-handle.ts'

/**
 * Opens an embedded store, as a single host or as one host of a cluster.
 *
 * Resolves once this host runs. Reads and writes wait until a majority of their shard's hosts is
 * running.
 *
 * Calls in one process with the same `data` and equal options share one store, which stays open
 * until every caller has closed it. For hot reload, the latest call's `stores` and the
 * functions of `endUsers` replace the running ones. If more than the functions of a custom store
 * has changed, the host restarts, which closes the earlier handles.
 *
 * @example
 * ```ts
 * import { openStore, textCodec } from 'quorate'
 *
 * const store = await openStore({ data: './data' })
 * const greetings = store.kv.at('greetings/', textCodec())
 * await greetings.put('en', 'hello', { ttlMs: 60_000 })
 * console.log((await greetings.get('en'))?.value) // hello
 * await store.close()
 * ```
 *
 * @param options A single host needs only `data`. A cluster also needs `id` and `peers`; see
 * {@link StoreOptions}.
 * @returns The open store, with the key-value API as `kv`.
 * @throws `INVALID_OPTIONS` if an option is missing or unknown, or contradicts another option or
 * the store in `data`. If only a later quorum shows the conflict, {@link RunningStore.failed} reports it.
 * @throws `STORAGE_LOCKED` if another process has the data directory open.
 * @throws `PORT_IN_USE` if the peer port or the client port is taken.
 * @throws `UNAVAILABLE` if no host in `join` responds, or this machine does not have the listen
 * address yet. Try again later.
 * @throws `ABORTED` if `signal` is aborted.
 * @throws `NOT_SUPPORTED` under fake timers that do not advance.
 * @throws The other errors of `createHost`, `createKv` and `serveKv`.
 */
export function openStore<const Blobs = undefined, const Topics = undefined>(
  options: OpenOptions<Blobs, Topics>,
): Promise<OpenedStore<Blobs, Topics> & ServingStore>
/** Opens a store whose options are known only at run time. */
export function openStore(options: StoreOptions): Promise<ServingStore>
export async function openStore(given: StoreOptions): Promise<ServingStore> {
  const options = copyOptions(given)
  checkStoreOptions(options)
  checkServiceOptions(options)
  if (options.signal?.aborted === true) throw abortError(options.signal, 'opening the store')
  const start = async (reloadable: StoreOptions): Promise<ServingStore> => {
    const { startEmbedded } = await onDemand(import('./start-embedded.ts'))
    // The application may connect much later, after an upgrade has replaced the files.
    await loadClients()
    const store = await startEmbedded(reloadable)
    warnOfWildcard(store.host.logger, 'advertise', options.advertise)
    return store
  }
  return openShared(options, (reloadable) =>
    options.host?.clock === undefined ? checkingTimers(() => start(reloadable)) : start(reloadable),
  )
}
