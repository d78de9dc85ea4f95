// Opens a blob store on one host: checks the directory against the metadata, and registers the host.
import { randomBytes } from 'node:crypto'
import { resolve } from 'node:path'
import { isQuorateError } from '@quorate/core'
import { BlobStore } from './blob-store.ts'
import type { Blobs } from './blobs.ts'
import { readIdentity, storageError, writeIdentity } from './blocks/directory.ts'
import { Exchange } from './blocks/exchange.ts'
import type { Files } from './blocks/files.ts'
import { hasCode, nodeFiles } from './blocks/files.ts'
import { LocalBlocks } from './blocks/local-blocks.ts'
import { Catalog } from './catalog/catalog.ts'
import { Registry } from './catalog/registry.ts'
import type { BlobsContext } from './context.ts'
import type { BlobsOptions } from './options.ts'
import { settingsOf } from './options.ts'
import { Tasks, attempts } from './tasks.ts'

/**
 * Opens a blob store on this host, and registers the host as one that stores blocks. Waits until `kv` is available
 * or `signal` is aborted. Close the result before `kv` and the host.
 *
 * @throws QuorateError `INVALID_OPTIONS`; `CLUSTER_MISMATCH` if the directory belongs to another host or store;
 * `CONFLICT` if the host already has a blob store of this name; `STORAGE_VERSION_MISMATCH`, `STORAGE_CORRUPT`,
 * `STORAGE_FAILED`
 */
export function createBlobs(options: BlobsOptions): Promise<Blobs> {
  // Not the host's random source, whose seed may be the same after a restart.
  return openBlobs(options, nodeFiles, () => randomBytes(16).toString('hex'))
}

/** `createBlobs` with the files and ids of the caller, such as those of a simulation. */
export async function openBlobs(
  options: BlobsOptions,
  files: Files,
  newId: () => string,
): Promise<Blobs> {
  const settings = { ...settingsOf(options), directory: resolve(options.directory) }
  const local = new LocalBlocks(files, settings)
  const context: BlobsContext = {
    ...settings,
    local,
    newId,
    catalog: new Catalog(settings),
    registry: new Registry(settings),
    exchange: new Exchange(settings, local),
    tasks: new Tasks(),
  }
  const store = new BlobStore(context)
  try {
    await context.tasks.run(options.signal, (signal) => join(context, files, signal))
  } catch (error) {
    await store.close()
    throw error
  }
  store.start()
  return store
}

async function join(
  { host, directory, registry, newId }: BlobsContext,
  files: Files,
  signal: AbortSignal,
): Promise<void> {
  const fail = (error: unknown): never => {
    throw storageError(error, directory)
  }
  const knownId = await readIdentity(files, directory, host.id).catch(fail)
  for await (const _ of attempts(host.clock, Infinity, signal)) {
    try {
      const id = await registry.join(knownId, newId(), signal)
      if (knownId === undefined) await writeIdentity(files, directory, host.id, id).catch(fail)
      return
    } catch (error) {
      const isTransient =
        isQuorateError(error) && (error.retryable || hasCode(error, 'TIMEOUT', 'OUTCOME_UNKNOWN'))
      if (!isTransient) throw error
      host.logger.warn({ error }, 'the blob store is waiting for kv')
    }
  }
}
