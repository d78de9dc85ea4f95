// Opens a blob store on one host: checks the directory against the metadata, and registers the host.
import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { isQuorateError } from '@quorate/core'
import { addHostedStore } from '@quorate/core/internal'
import { BlobStore } from './blob-store.ts'
import type { HostedBlobs } from './blobs.ts'
import { readIdentity, storageError, writeIdentity } from './blocks/directory.ts'
import { Exchange } from './blocks/exchange.ts'
import type { Files } from './blocks/files.ts'
import { hasCode, nodeFiles } from './blocks/files.ts'
import { LocalBlocks } from './blocks/local-blocks.ts'
import { simulatedFiles } from './blocks/simulated-files.ts'
import { Catalog } from './catalog/catalog.ts'
import { Registry } from './catalog/registry.ts'
import { RollbackGuard } from './catalog/rollback-guard.ts'
import type { BlobsContext } from './context.ts'
import type { BlobsOptions } from './options.ts'
import { settingsOf } from './options.ts'
import { Tasks, abortable, attempts } from './tasks.ts'

/**
 * Opens a blob store on this host, and registers the host for storing blocks.
 *
 * Waits until `kv` is available or `signal` aborts.
 *
 * @example
 * ```ts
 * import { createBlobs } from '@quorate/blobs'
 * import type { HostedKv } from '@quorate/kv'
 * import type { Host } from '@quorate/runtime'
 *
 * declare const host: Host, kv: HostedKv
 *
 * const blobs = await createBlobs({ host, kv, directory: './data/blobs' })
 * await blobs.put('notes/greeting.txt', 'hello', { type: 'text/plain' })
 * ```
 *
 * @returns The blob store. Close it before `kv` and the host.
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `CLUSTER_MISMATCH` if the directory belongs to another host or store.
 * @throws `CONFLICT` if the host already has a blob store of this name.
 * @throws `STORAGE_VERSION_MISMATCH` if this release cannot read the stored format.
 * @throws `STORAGE_CORRUPT` if stored data is damaged.
 * @throws `STORAGE_FAILED` if the directory cannot be read or written.
 */
export async function createBlobs(options: BlobsOptions): Promise<HostedBlobs> {
  const store = compose(options)
  try {
    await store.opened
    return store
  } catch (error) {
    await store.close()
    throw error
  }
}

/**
 * Opens a blob store in the background, so that a host can start before its peers.
 *
 * Unlike {@link createBlobs}, this function returns at once. Calls wait up to `stepTimeoutMs` for
 * the store to open. A failure to open is logged, and rejects `opened` and every call.
 *
 * @example
 * ```ts
 * import { startBlobs } from '@quorate/blobs'
 * import type { HostedKv } from '@quorate/kv'
 * import type { Host } from '@quorate/runtime'
 *
 * declare const host: Host, kv: HostedKv
 *
 * const blobs = startBlobs({ host, kv, directory: './data/blobs' })
 * await blobs.opened // optional
 * ```
 *
 * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
 * @throws `CONFLICT` if the host already has a blob store of this name.
 */
export function startBlobs(options: BlobsOptions): HostedBlobs {
  const store = compose(options)
  store.opened.catch((error: unknown) => {
    if (!isQuorateError(error, 'CLOSED') && store.status === 'opening')
      options.host.logger.error({ error }, 'the blob store cannot open')
  })
  return store
}

function compose(options: BlobsOptions): BlobStore {
  const settings = { ...settingsOf(options), directory: resolve(options.directory) }
  const { simulation } = settings
  const files = simulation === undefined ? nodeFiles : simulatedFiles(simulation)
  // Not the host's random source, whose seed may be the same after a restart.
  const newId = simulation?.newId ?? ((): string => randomBytes(16).toString('hex'))
  const unusedId = newId()
  const local = new LocalBlocks(files, settings)
  const registry = new Registry(settings)
  const context: BlobsContext = {
    ...settings,
    local,
    newId,
    registry,
    catalog: new Catalog(settings),
    rollback: new RollbackGuard(settings, files, unusedId),
    exchange: new Exchange(settings, local, () => registry.acceptsBlocks),
    tasks: new Tasks(),
    ready: (signal) => store.ready(signal),
  }
  const store: BlobStore = new BlobStore(context, () =>
    context.tasks.run(options.signal, (signal) => join(context, files, unusedId, signal)),
  )
  addHostedStore(context.host, `blobs ${context.name}`, store)
  return store
}

async function join(
  { host, directory, identity, registry, rollback }: BlobsContext,
  files: Files,
  unusedId: string,
  signal: AbortSignal,
): Promise<void> {
  // Until then, a host with an empty disk must not create files.
  if (identity !== undefined) await abortable(identity.decided, signal)
  const fail = (error: unknown): never => {
    throw storageError(error, directory)
  }
  let knownId = await readIdentity(files, directory, host.id).catch(fail)
  for await (const _ of attempts(host.clock, Infinity, signal)) {
    try {
      const id = await registry.join(knownId, unusedId, signal)
      if (knownId === undefined) await writeIdentity(files, directory, host.id, id).catch(fail)
      knownId = id
      return await rollback.open(signal)
    } catch (error) {
      // A host that is added to relieve a full one can register only after shards have moved to it.
      const isTransient =
        isQuorateError(error) &&
        (error.retryable || hasCode(error, 'TIMEOUT', 'OUTCOME_UNKNOWN', 'NO_SPACE'))
      if (!isTransient) throw error
      host.logger.warn({ error }, 'the blob store is waiting for kv')
    }
  }
}
