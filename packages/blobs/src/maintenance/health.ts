// Counts the replicas of the blocks of all current blobs, by asking every host about a page of blocks at a time.
import type { BlobsHealth } from '../blobs.ts'
import { pagesOf } from '../catalog/table.ts'
import type { BlobsContext } from '../context.ts'

const NAMES_MAX = 100

/** See `Blobs.health`. */
export async function checkHealth(
  { catalog, registry, exchange }: BlobsContext,
  signal: AbortSignal,
): Promise<BlobsHealth> {
  const layout = await registry.refresh(signal)
  const hosts = await Promise.all(
    layout.hosts.map(async (host) => ({
      ...host,
      reachable: await exchange.isUp(host.id, signal),
      blocks: 0,
    })),
  )
  const counts = { blocks: 0, underReplicated: 0, unavailable: 0 }
  const unavailableNames = new Set<string>()
  let previous: string | undefined
  for await (const page of pagesOf(catalog.references.scan({ signal }))) {
    const references = page.map(({ value }) => value)
    const names = await catalog.names.getMany(
      references.map(({ name }) => name),
      signal,
    )
    const current = references.filter(
      ({ name, upload }) => names.get(name)?.blob?.upload === upload,
    )
    const hashes = [...new Set(current.map(({ hash }) => hash))]
    const held = await Promise.all(
      hosts.map(async (host) => {
        const answer = host.reachable ? await exchange.has(host.id, hashes, signal) : undefined
        host.reachable = answer !== undefined
        return answer
      }),
    )
    for (const { hash, name } of current) {
      const holders = hosts.filter((_, at) => held[at]?.has(hash))
      if (holders.length === 0 && unavailableNames.size < NAMES_MAX) unavailableNames.add(name)
      if (hash === previous) continue
      previous = hash
      counts.blocks++
      for (const holder of holders) holder.blocks++
      if (!layout.suffices(holders.map(({ id }) => id))) counts.underReplicated++
      if (holders.length === 0) counts.unavailable++
    }
  }
  return { ...counts, unavailableNames: [...unavailableNames].sort(), hosts }
}
