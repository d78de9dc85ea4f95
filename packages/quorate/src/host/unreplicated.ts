// The file that names the topics and custom stores of which a host has the only replica. A storage swap must be refused
// before the new disk votes, and at that point neither the old storage nor the shard map can be read.
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Cluster } from '@quorate/cluster'
import { soleReplicas } from '@quorate/cluster/internal'
import { replaceFile } from '../membership/small-file.ts'

const FILE = 'UNREPLICATED'

/** The names that are recorded in a host directory, separated by commas; `undefined` if there are none. */
export function unreplicatedIn(directory: string): string | undefined {
  const path = join(directory, FILE)
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined
}

/** Keeps the file current, until the result is closed. */
export function recordUnreplicated(
  cluster: Cluster,
  directory: string,
): { close(): Promise<void> } {
  const path = join(directory, FILE)
  let recorded = unreplicatedIn(directory) ?? ''
  let queue = Promise.resolve()
  const write = async (): Promise<void> => {
    const names = soleReplicas(cluster)?.join(', ')
    // A single host cannot swap in any case.
    if (names === undefined || names === recorded || cluster.view().hosts.length < 2) return
    await (names === '' ? rm(path, { force: true }) : replaceFile(path, names))
    recorded = names
  }
  const update = (): void => {
    queue = queue.then(write).catch((error: unknown) => {
      cluster.host.logger.warn({ error, path }, 'the list of unreplicated data was not written')
    })
  }
  const unsubscribe = cluster.onChange(update)
  update()
  return {
    close() {
      unsubscribe()
      // Retries a write that has failed.
      update()
      return queue
    },
  }
}
