// Swaps parts by blue-green deployment, because one algorithm cannot read another's log. Requests
// wait while the links are copied to a new cluster. Renaming `current.json` then commits the swap:
// a failure or crash before the rename leaves the old cluster's data as it was.
import * as fs from 'node:fs'
import { basename, join } from 'node:path'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import { openCluster, type Cluster } from './cluster.ts'
import { parts, type Choice } from './compose.ts'
import type { Link } from './links.ts'

/** Opens the cluster in `data`, and swaps it to the `wanted` parts. A first start adds `samples`. */
export async function deploy(data: string, wanted: Partial<Choice>, samples: Link[]) {
  // An open storage locks its directory, which keeps a second copy of the app out.
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await parts.storage.fs(join(data, 'lock')).open({ cluster: 'example', host: 'web', ...context })

  const file = join(data, 'current.json')
  const saved: { choice: Choice; slot: string; links?: Link[] } = fs.existsSync(file)
    ? JSON.parse(fs.readFileSync(file, 'utf8'))
    : {
        choice: { consensus: 'raft', storage: 'fs', ...wanted },
        slot: 'hosts-blue',
        links: samples,
      }
  let current = await openCluster(saved.choice, join(data, saved.slot), saved.links)
  let previous = current.choice

  /** Makes `cluster` the current cluster. If it has no disk, the file also keeps its links. */
  function commit(cluster: Cluster, links: Link[]): void {
    const { choice, directory } = cluster
    const next = {
      choice,
      slot: basename(directory),
      ...(choice.storage === 'memory' && { links }),
    }
    fs.writeFileSync(`${file}.new`, JSON.stringify(next), { flush: true })
    fs.renameSync(`${file}.new`, file)
    current = cluster
    const folder = fs.openSync(data, 'r')
    fs.fsyncSync(folder)
    fs.closeSync(folder)
  }

  // A readers-writer lock: requests run concurrently, and a swap runs alone.
  const requests = new Set<Promise<unknown>>()
  let resumed: Promise<unknown> = Promise.resolve()

  function request<T>(work: (cluster: Cluster) => Promise<T>): Promise<T> {
    const result = resumed.then(() => work(current))
    requests.add(result)
    return result.finally(() => requests.delete(result))
  }

  /** Holds new requests, waits for those in flight, saves the links, and passes them to `work`. */
  function pause(work: (links: Link[]) => unknown): Promise<void> {
    const result = Promise.allSettled([resumed, ...requests]).then(async () => {
      const links = await current.anyHost().call('list', 'quorum')
      commit(current, links)
      await work(links)
    })
    resumed = Promise.allSettled([result])
    return result
  }

  function swap(change: Partial<Choice>): Promise<void> {
    return pause(async (links) => {
      const old = current
      const choice = { ...old.choice, ...change }
      if (choice.consensus === old.choice.consensus && choice.storage === old.choice.storage) return
      const slot = old.directory.endsWith('blue') ? 'hosts-green' : 'hosts-blue'
      const next = await openCluster(choice, join(data, slot), links)
      try {
        commit(next, links)
        previous = old.choice
      } finally {
        await (current === next ? old : next).stop()
      }
    })
  }

  await swap(wanted)
  return { request, pause, swap, current: () => current, previous: () => previous }
}

export type Deployment = Awaited<ReturnType<typeof deploy>>
