// Garbage collection of metadata: fences uploads whose lease has expired, then deletes the references of uploads
// that are no longer live. Any number of hosts may run it at once, and stop at any point.
import type { Catalog } from '../catalog/catalog.ts'
import type { Reference } from '../catalog/records.ts'
import type { Table } from '../catalog/table.ts'
import { pagesOf } from '../catalog/table.ts'

/** One pass over all metadata. */
export async function collectMetadata(catalog: Catalog, signal: AbortSignal): Promise<void> {
  for await (const { key: name, value } of catalog.names.scan({ signal })) {
    const leases = await catalog.leases.getMany(value.pending, signal)
    const expired = value.pending.filter((upload) => !leases.has(upload))
    if (expired.length > 0) await catalog.abandon(name, expired, signal)
  }
  await catalog.holds.collect(signal)
  await collectReferences(catalog, catalog.parts, signal)
  await collectReferences(catalog, catalog.references, signal)
}

async function collectReferences(
  catalog: Catalog,
  table: Table<Reference>,
  signal: AbortSignal,
): Promise<void> {
  for await (const page of pagesOf(table.scan({ signal }))) {
    // Read after the references: an upload that is missing here has ended, and is not about to begin.
    const names = await catalog.names.getMany(
      page.map(({ value }) => value.name),
      signal,
    )
    const dead = page.filter(({ value: { name, upload } }) => {
      const { blob, pending = [] } = names.get(name) ?? {}
      return blob?.upload !== upload && !pending.includes(upload)
    })
    // Read after the names and before the leases, because an upload passes through them in this order.
    const kept = await catalog.holds.uploads(dead, signal)
    const leases = await catalog.leases.getMany(
      dead.map(({ value }) => value.upload),
      signal,
    )
    const garbage = dead.filter(({ value }) => !kept.has(value.upload) && !leases.has(value.upload))
    await table.deleteMany(
      garbage.map(({ key }) => key),
      signal,
    )
  }
}
