// Brings this host's disk in line with the references, by a merge of two sorted lists: copies the blocks that it
// should hold, and deletes garbage and surplus replicas.
import type { NodeId } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { MaintenanceReport } from '../blobs.ts'
import type { Failures } from '../blocks/exchange.ts'
import type { BlobsContext } from '../context.ts'
import { checkSignal } from '../tasks.ts'
import { Locations } from './locations.ts'
import type { PassHosts } from './locations.ts'
import type { MoveGate } from './move-gate.ts'

/** The result of a pass. */
export interface PassReport extends MaintenanceReport {
  /** Blocks that this host keeps until their owners have copied them. */
  readonly surplus: number
  /** A directory that could not be read, or a file that could not be deleted. The pass has handled all other blocks. */
  readonly error: Error | undefined
}

/** One pass over all blocks. */
export async function reconcile(
  context: BlobsContext,
  hosts: PassHosts,
  gate: MoveGate,
  signal: AbortSignal,
): Promise<PassReport> {
  const { catalog, local, exchange, registry, rollback, host } = context
  const { layout } = hosts
  const locations = new Locations(context, hosts, signal)
  const report = { copied: 0, missing: 0, deleted: 0, surplus: 0 }
  const failures: Failures = new Map()
  const stored = local.hashes()
  let next = (await stored.next()).value
  let isFull = false
  let isSuspended = false
  let undeletable: Error | undefined

  async function isGarbage(hash: string): Promise<boolean> {
    if (isSuspended) return false
    // The scan of this pass is too old to decide.
    if (await catalog.isReferenced(hash, signal)) return false
    // Throws if the metadata as a whole has been deleted.
    await registry.refresh(signal)
    isSuspended = await rollback.isSuspended(signal)
    return !isSuspended
  }

  async function isSurplus(hash: string, owners: readonly NodeId[]): Promise<boolean> {
    if (!layout.suffices(owners)) return false
    // A confirmation reads the whole block, which is wasted while its move waits.
    if (!gate.isLimited || (await locations.lacking(hash, owners)).length === 0) {
      const confirmed = await Promise.all(
        owners.map((id) => exchange.confirm(id, hash, failures, signal)),
      )
      if (confirmed.every(Boolean)) return true
    }
    report.surplus++
    return false
  }

  /** A file that cannot be deleted must not stop the repair of other blocks. */
  async function deleteIf(hash: string, isUnneeded: () => Promise<boolean>): Promise<boolean> {
    const isDeleted = await local.deleteIf(hash, isUnneeded).catch((error: unknown) => {
      if (!isQuorateError(error, 'STORAGE_FAILED')) throw error
      undeletable ??= error
      return false
    })
    if (isDeleted) report.deleted++
    return isDeleted
  }

  /** Deletes the garbage before a referenced hash, or all the rest; returns whether that hash is stored. */
  async function sweepTo(referenced?: string): Promise<boolean> {
    while (next !== undefined && (referenced === undefined || next <= referenced)) {
      const hash = next
      next = (await stored.next()).value
      if (hash === referenced) return true
      await deleteIf(hash, () => isGarbage(hash))
    }
    return false
  }

  /** Returns `false` if this host misses the block. A block whose move waits is not missed. */
  async function copy(hash: string): Promise<boolean> {
    if (isFull || local.isUnlisted(hash)) return false
    const isMove = gate.isLimited && !local.isDamaged(hash) && (await locations.isMove(hash))
    if (isMove && !(await gate.admit(signal))) return true
    const chunks = await exchange.fetch(layout.sources(hash, host.id), hash, failures, signal)
    if (chunks === undefined) return false
    if (isMove) gate.charge(chunks.reduce((sum, { length }) => sum + length, 0))
    // A drain has begun during this pass. A host that has reported itself empty must stay empty.
    if (!registry.acceptsBlocks && !local.isDamaged(hash)) return true
    try {
      await local.store(hash, chunks)
      report.copied++
      return true
    } catch (error) {
      // The pass continues, since it may free space.
      isFull = isQuorateError(error, 'NO_SPACE')
      host.logger.warn({ error, hash }, 'cannot store a replica of a block')
      return false
    }
  }

  let previous: string | undefined
  let isMissing = false
  for await (const { hash, name, upload } of locations.references()) {
    checkSignal(signal)
    if (hash !== previous) {
      previous = hash
      isMissing = false
      const isStored = (await sweepTo(hash)) || (local.isUnlisted(hash) && (await local.has(hash)))
      const owners = await locations.owners(hash)
      const isOwner = owners.includes(host.id)
      const isDeleted =
        isStored && !isOwner && (await deleteIf(hash, () => isSurplus(hash, owners)))
      if (!isDeleted && (isStored ? local.isDamaged(hash) : isOwner))
        isMissing = !(await copy(hash))
    }
    // An unfinished upload may refer to a block that no host has yet.
    if (isMissing && (await catalog.current(name, signal))?.upload === upload) {
      report.missing++
      isMissing = false
    }
  }
  await sweepTo()
  return { ...report, error: local.listingError ?? undeletable }
}
