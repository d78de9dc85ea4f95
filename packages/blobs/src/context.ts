// The parts of an open blob store, as uploads, downloads and maintenance receive them.
import { checkNotRestoring } from '@quorate/cluster'
import type { Exchange } from './blocks/exchange.ts'
import type { LocalBlocks } from './blocks/local-blocks.ts'
import type { Catalog } from './catalog/catalog.ts'
import type { Registry } from './catalog/registry.ts'
import type { RollbackGuard } from './catalog/rollback-guard.ts'
import type { Settings } from './options.ts'
import type { Tasks } from './tasks.ts'

/** The settings and parts of one host. */
export interface BlobsContext extends Settings {
  readonly catalog: Catalog
  readonly registry: Registry
  readonly rollback: RollbackGuard
  readonly local: LocalBlocks
  readonly exchange: Exchange
  readonly tasks: Tasks
  /** Waits up to `stepTimeoutMs` until the store has opened. */
  readonly ready: (signal: AbortSignal) => Promise<void>
  /** An id that no host has used before. */
  readonly newId: () => string
}

/** The name of a blob store's section in a backup. */
export function sectionOf({ name }: Pick<BlobsContext, 'name'>): string {
  return name === 'default' ? 'blobs' : `blobs/${name}`
}

/** Refuses a call while a restore has closed the blobs. */
export function checkOpen(context: BlobsContext): void {
  checkNotRestoring(context.host, sectionOf(context))
}
