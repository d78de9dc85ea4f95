// Edits the host record of a stopped host, for recovery from the loss of a majority.
import { randomSeed } from '@quorate/core'
import type { HostStorage, NodeId } from '@quorate/core'
import { readHostRecord, writeHostRecord } from '@quorate/runtime'
import { migratedRecord } from './migrate.ts'
import { SOME_DISK, decodeRecord, diskOf, encodeIdentity, withDisks } from './record.ts'
import type { HostRecord } from './record.ts'

/** Exceeds the number of disk replacements that a lagging survivor can have missed. */
const RETIRED_GENERATIONS = 1_000_000

/** Makes the store `name` (default `'kv'`) refuse to start on this open storage until {@link retireHosts} has run. */
export function beginRecovery(
  storage: HostStorage,
  { name = 'kv' }: { readonly name?: string | undefined } = {},
): Promise<void> {
  return edit(storage, name, (record) => ({ ...record, state: 'recovering' }))
}

/**
 * Declares this open storage a survivor of the store `name` (default `'kv'`), and the disks of `hosts` lost. Those hosts
 * stop if they return with their data, and can join with an empty disk. The survivor never bootstraps a missing group.
 */
export function retireHosts(
  storage: HostStorage,
  { name = 'kv', hosts }: { readonly name?: string | undefined; readonly hosts: readonly NodeId[] },
): Promise<void> {
  return edit(storage, name, (record) => {
    const retired = hosts.map((host) => {
      const generation = (diskOf(record, host)?.generation ?? 0) + RETIRED_GENERATIONS
      return { host, disk: SOME_DISK, generation }
    })
    // Without its own entry and generation, no peer's claim can stop the survivor. It takes a new generation later.
    const disks = record.disks.map((known) =>
      known.disk === record.disk ? { ...known, disk: SOME_DISK } : known,
    )
    const cleared = { generation: undefined, reason: undefined }
    return withDisks({ ...record, ...cleared, disks, state: 'joining' }, retired)
  })
}

async function edit(
  storage: HostStorage,
  name: string,
  change: (record: HostRecord) => HostRecord,
): Promise<void> {
  const bytes = await readHostRecord(storage, name)
  const diskId = storage.identity?.()?.store ?? String(randomSeed())
  const groups = storage.groups().map(({ id }) => id)
  const record = bytes
    ? decodeRecord(bytes)
    : (migratedRecord({ name, diskId, groups, isRepaired: true }) as HostRecord)
  await writeHostRecord(storage, name, encodeIdentity(change(record)))
}
