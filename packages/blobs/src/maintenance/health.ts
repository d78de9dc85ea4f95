// Counts the replicas of the blocks of all current blobs, by asking every host about a page of blocks at a time.
import type { NodeId } from '@quorate/core'
import type { BlobsHealth } from '../blobs.ts'
import type { Reference } from '../catalog/records.ts'
import { pagesOf } from '../catalog/table.ts'
import type { BlobsContext } from '../context.ts'

const NAMES_MAX = 100

/** See `Blobs.health`. `visit` is called once for each block of a current blob. */
export async function checkHealth(
  { catalog, registry, exchange }: BlobsContext,
  signal: AbortSignal,
  visit?: (
    block: Reference,
    holders: readonly NodeId[],
    reachable: readonly NodeId[],
  ) => Promise<void> | void,
): Promise<BlobsHealth> {
  const layout = await registry.refresh(signal)
  const hosts = await Promise.all(
    layout.hosts.map(async ({ id, zone, weight }) => ({
      id,
      ...(zone !== undefined && { zone }),
      weight,
      reachable: await exchange.isUp(id, signal),
      blocks: 0,
    })),
  )
  const counts = { blocks: 0, underReplicated: 0, unavailable: 0 }
  const unavailableNames = new Set<string>()
  let previousLive: string | undefined
  let previous: string | undefined
  for await (const page of pagesOf(catalog.references.scan({ signal }))) {
    const references = page.map(({ value }) => value)
    const names = await catalog.names.getMany(
      references.map(({ name }) => name),
      signal,
    )
    const isCurrent = ({ name, upload }: Reference): boolean =>
      names.get(name)?.blob?.upload === upload
    const live = references.filter(
      (reference) =>
        isCurrent(reference) || names.get(reference.name)?.pending.includes(reference.upload),
    )
    const hashes = [...new Set(live.map(({ hash }) => hash))]
    const held = await Promise.all(
      hosts.map(async (host) => {
        const answer = host.reachable ? await exchange.has(host.id, hashes, signal) : undefined
        host.reachable = answer !== undefined
        return answer
      }),
    )
    for (const reference of live) {
      const { hash, name } = reference
      const holders = hosts.filter((_, at) => held[at]?.has(hash))
      // A host is not drained while an unfinished upload relies on it.
      if (hash !== previousLive) for (const holder of holders) holder.blocks++
      previousLive = hash
      if (!isCurrent(reference)) continue
      if (holders.length === 0 && unavailableNames.size < NAMES_MAX) unavailableNames.add(name)
      if (hash === previous) continue
      previous = hash
      counts.blocks++
      const ids = holders.map(({ id }) => id)
      await visit?.(
        reference,
        ids,
        hosts.filter(({ reachable }) => reachable).map(({ id }) => id),
      )
      if (!layout.suffices(ids)) counts.underReplicated++
      if (holders.length === 0) counts.unavailable++
    }
  }
  return { ...counts, unavailableNames: [...unavailableNames].sort(), hosts }
}
