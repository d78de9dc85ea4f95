// One `put`: register the upload, then reference and replicate each block, then commit the name.
import { createHash } from 'node:crypto'
import type { NodeId } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { BlobBody, BlobInfo, BlobPutOptions } from './blobs.ts'
import type { Failures } from './blocks/exchange.ts'
import { describeFailures } from './blocks/exchange.ts'
import { infoOf } from './catalog/catalog.ts'
import type { BlobsContext } from './context.ts'
import { split } from './split.ts'
import { attempts, pause } from './tasks.ts'

/** See `Blobs.put`. */
export async function putBlob(
  context: BlobsContext,
  name: string,
  body: BlobBody,
  { ifVersion, type }: BlobPutOptions,
  signal: AbortSignal,
): Promise<BlobInfo> {
  const { catalog, registry, host, tasks, blockBytes } = context
  const blocks = split(body, blockBytes, signal)
  // Before any other await: an error of a Node stream that is not being read ends the process.
  let block = (await blocks.next()).value
  const upload = context.newId()
  const ended = new AbortController()
  const renewing = keepAlive(context, upload, ended.signal)
  try {
    await registry.refresh(signal)
    await catalog.begin(name, upload, ifVersion, signal)
    const whole = createHash('sha256')
    const failures: Failures = new Map()
    let sizeBytes = 0
    for (let index = 0; block !== undefined; index++) {
      const hash = createHash('sha256').update(block).digest('hex')
      await catalog.addReference({ name, upload, hash }, index, signal)
      await replicate(context, hash, block, failures, signal)
      whole.update(block)
      sizeBytes += block.length
      block = (await blocks.next()).value
    }
    const modifiedMs = Math.floor(host.clock.wallNow())
    const blob = { upload, blockBytes, sizeBytes, sha256: whole.digest('hex'), modifiedMs, type }
    return infoOf(name, await catalog.commit(name, blob, ifVersion, signal))
  } catch (error) {
    // If this fails too, garbage collection does it once the lease has expired.
    tasks.run(undefined, (own) => catalog.abandon(name, [upload], own)).catch(() => {})
    throw error
  } finally {
    ended.abort()
    await Promise.all([renewing, blocks.return(undefined)])
  }
}

async function keepAlive(
  { catalog, host, leaseMs }: BlobsContext,
  upload: string,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await pause(host.clock, leaseMs / 4, signal)
    if (signal.aborted) return
    // If the upload is collected for lack of renewals, its commit fails.
    await catalog.renew(upload, signal).catch(() => {})
  }
}

/**
 * Stores a block on its owners, and on the next hosts in place of those that fail.
 *
 * @param failures - kept across blocks, so that a failed host is tried again only if the others do not suffice
 */
async function replicate(
  context: BlobsContext,
  hash: string,
  block: Uint8Array,
  failures: Failures,
  signal: AbortSignal,
): Promise<void> {
  const { host, registry, exchange, replicasMin, stepTimeoutMs } = context
  const holders: NodeId[] = []
  let isFull = false
  for await (const attempt of attempts(host.clock, stepTimeoutMs, signal)) {
    if (attempt > 0) failures.clear()
    const layout = attempt === 0 ? registry.layout : await registry.refresh(signal)
    for (;;) {
      const owners = layout.without((id) => failures.has(id)).owners(hash)
      const targets = owners.filter((id) => !holders.includes(id))
      if (targets.length === 0) break
      await Promise.all(
        targets.map(async (id) => {
          const failure = await exchange.store(id, hash, block, signal)
          if (failure === undefined) holders.push(id)
          else failures.set(id, failure)
        }),
      )
    }
    if (layout.suffices(holders, replicasMin)) return
    isFull = failures.size > 0 && [...failures.values()].every(({ code }) => code === 'NO_SPACE')
    if (isFull && attempt > 0) break
  }
  const { replicas } = registry.layout
  const needed = replicasMin ?? replicas
  throw new QuorateError(
    isFull ? 'NO_SPACE' : 'UNAVAILABLE',
    `a block needs ${needed} hosts, not all of one zone, and is on [${holders.join(', ')}]${describeFailures(failures)}; restore or add hosts, or lower replicasMin`,
    { details: { needed, holders } },
  )
}
