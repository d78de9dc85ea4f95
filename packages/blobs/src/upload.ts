// One `put`: register the upload, then reference and replicate each block, then commit the name.
import { createHash } from 'node:crypto'
import type { NodeId, Timer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { BlobBody, BlobInfo, BlobPutOptions } from './blobs.ts'
import type { Failures } from './blocks/exchange.ts'
import { describeFailures } from './blocks/exchange.ts'
import { infoOf } from './catalog/catalog.ts'
import { checkOpen } from './context.ts'
import type { BlobsContext } from './context.ts'
import { split } from './split.ts'
import { attempts, checkSignal } from './tasks.ts'

/** Once a block has enough replicas, other hosts get this long, or three times what those took. */
const STRAGGLER_MS = 2_000

/** See `Blobs.put`. A blob that is `restored` from a backup keeps its time and gets a higher version. */
export async function putBlob(
  context: BlobsContext,
  name: string,
  body: BlobBody,
  { ifVersion, type, restored }: BlobPutOptions & { readonly restored?: BlobInfo },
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
    await context.ready(signal)
    await registry.refresh(signal)
    const { topology } = registry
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
    const sha256 = whole.digest('hex')
    if (restored !== undefined && restored.sha256 !== sha256) {
      const message = `the blob ${JSON.stringify(name)} in the backup does not match its hash; use another backup`
      throw new QuorateError('STORAGE_CORRUPT', message)
    }
    const modifiedMs = restored?.modifiedMs ?? Math.floor(host.clock.wallNow())
    const version = restored?.version ?? 0
    const blob = { upload, blockBytes, sizeBytes, sha256, modifiedMs, type, version }
    if (restored === undefined) checkOpen(context)
    const committed = await catalog.commit(name, blob, ifVersion, signal)
    void tasks.run(undefined, (own) => scheduleRepair(context, topology, own)).catch(() => {})
    return infoOf(name, committed)
  } catch (error) {
    // If this fails too, garbage collection does it once the lease has expired.
    tasks.run(undefined, (own) => catalog.abandon(name, [upload], own)).catch(() => {})
    throw error
  } finally {
    ended.abort()
    await Promise.all([renewing, blocks.return(undefined)])
  }
}

/** A host that has joined during an upload may have looked for its blocks too early. */
async function scheduleRepair(
  { exchange, registry }: BlobsContext,
  topology: string,
  signal: AbortSignal,
): Promise<void> {
  const { hosts } = await registry.refresh(signal)
  if (registry.topology !== topology) for (const { id } of hosts) exchange.needsPass.add(id)
}

async function keepAlive(
  { catalog, host, leaseMs }: BlobsContext,
  upload: string,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(host.clock, leaseMs / 4, signal)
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
  const { host, registry, exchange, replicasMin, stepTimeoutMs, tasks } = context
  const holders: NodeId[] = []
  let { layout } = registry
  const needed = (): number => replicasMin ?? layout.majority
  let isFull = false

  async function storeOn(
    targets: readonly NodeId[],
    alternatives?: readonly NodeId[],
  ): Promise<void> {
    const startMs = host.clock.now()
    const late = new AbortController()
    let timer: Timer | undefined
    const limitWait = (): void => {
      if (!layout.suffices(holders, needed())) return
      timer ??= host.clock.setTimer(Math.max(STRAGGLER_MS, 3 * (host.clock.now() - startMs)), () =>
        late.abort(),
      )
    }
    const store = async (id: NodeId): Promise<void> => {
      const failure = await tasks
        .run([signal, late.signal], (own) => exchange.store(id, hash, block, own, alternatives))
        .catch((error: unknown) => {
          checkSignal(signal)
          if (!late.signal.aborted) throw error
          return new QuorateError('TIMEOUT', 'it is slower than the other hosts')
        })
      if (failure === undefined) holders.push(id)
      else failures.set(id, failure)
      limitWait()
    }
    limitWait()
    await Promise.all(targets.map(store)).finally(() => timer?.cancel())
  }

  for await (const attempt of attempts(host.clock, stepTimeoutMs, signal)) {
    if (attempt > 0) failures.clear()
    if (attempt > 0) layout = await registry.refresh(signal)
    for (;;) {
      const owners = layout.without((id) => failures.has(id)).ownersAvoiding(hash, layout.cordoned)
      const targets = owners.filter((id) => !holders.includes(id))
      if (targets.length === 0) break
      // Later attempts wait for a silent host, since the others have not sufficed.
      await storeOn(targets, attempt === 0 ? layout.sources(hash, host.id) : undefined)
    }
    if (layout.suffices(holders, needed())) {
      for (const [id, { code }] of failures) if (code !== 'NO_SPACE') exchange.needsPass.add(id)
      return
    }
    isFull = failures.size > 0 && [...failures.values()].every(({ code }) => code === 'NO_SPACE')
    if (isFull && attempt > 0) break
  }
  const problem =
    holders.length < needed()
      ? `wrote ${holders.length} of ${needed()} required block replicas`
      : 'wrote a block to only one of two required zones'
  throw new QuorateError(
    isFull ? 'NO_SPACE' : 'UNAVAILABLE',
    `${problem} [${holders.join(', ')}]${describeFailures(failures)}; ${isFull ? 'free disk space' : 'start all hosts with blobs enabled'}, add a host or lower replicasMin`,
    { details: { needed: needed(), holders } },
  )
}
