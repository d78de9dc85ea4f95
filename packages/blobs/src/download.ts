// The body of one `get`: fetches a block when the reader needs it, and passes on only verified bytes.
import type { ActiveCalls } from '@quorate/core/internal'
import { QuorateError } from '@quorate/core'
import type { BlobGetOptions } from './blobs.ts'
import type { Failures } from './blocks/exchange.ts'
import { describeFailures } from './blocks/exchange.ts'
import type { StoredBlob } from './catalog/records.ts'
import type { BlobsContext } from './context.ts'
import { attempts } from './tasks.ts'

/** Streams a range of one version of a blob. From its first read to its end, it counts among `calls`. */
export function download(
  context: BlobsContext,
  name: string,
  blob: StoredBlob,
  options: BlobGetOptions,
  calls?: ActiveCalls,
): ReadableStream<Uint8Array> {
  const { host, tasks, catalog, registry, exchange, leaseMs, stepTimeoutMs } = context
  const end = Math.min(options.end ?? Infinity, blob.sizeBytes)
  const failures: Failures = new Map()
  const cancelled = new AbortController()
  let position = options.start ?? 0
  let renewedMs = host.clock.now()
  let isActive = false

  function setActive(active: boolean): void {
    if (active && !isActive) calls?.enter()
    if (!active && isActive) calls?.leave()
    isActive = active
  }

  async function fetchBlock(index: number, signal: AbortSignal): Promise<readonly Uint8Array[]> {
    // A short read writes nothing: the lease that a replaced version gets covers it.
    if (host.clock.now() - renewedMs > leaseMs / 4) {
      renewedMs = host.clock.now()
      // A store that refuses writes can still be read.
      await catalog.renew(blob.upload, signal).catch(() => {})
    }
    for await (const attempt of attempts(host.clock, stepTimeoutMs, signal)) {
      const hash = await catalog.hashOf(blob.upload, index, signal)
      if (hash === undefined) {
        throw new QuorateError(
          'COMPACTED',
          `version ${blob.version} of ${JSON.stringify(name)} was garbage collected; get the blob again`,
        )
      }
      const layout = attempt === 0 ? registry.layout : await registry.refresh(signal)
      const chunks = await exchange.fetch(layout.sources(hash, host.id), hash, failures, signal)
      if (chunks !== undefined) return chunks
    }
    throw new QuorateError(
      'UNAVAILABLE',
      `no intact replica of block ${index} of ${JSON.stringify(name)} was found${describeFailures(failures)}; start the missing hosts, or put the blob again`,
    )
  }

  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (position < end) {
          setActive(true)
          const index = Math.floor(position / blob.blockBytes)
          const chunks = await tasks
            .run([options.signal, cancelled.signal], (signal) => fetchBlock(index, signal))
            .catch((error: unknown) => {
              setActive(false)
              throw error
            })
          let offset = index * blob.blockBytes
          for (const chunk of chunks) {
            const wanted = chunk.subarray(Math.max(0, position - offset), Math.max(0, end - offset))
            if (wanted.length > 0) controller.enqueue(wanted)
            offset += chunk.length
          }
          position = (index + 1) * blob.blockBytes
        }
        if (position < end) return
        setActive(false)
        controller.close()
      },
      cancel(reason) {
        setActive(false)
        cancelled.abort(reason)
      },
    },
    { highWaterMark: 0 },
  )
}
