// Reads the blobs of a backup: those that exist, and those that were deleted since the backup's hold began.
import type { SectionSummary } from '@quorate/cluster'
import { QuorateError, encodeUtf8 } from '@quorate/core'
import { compareBytes } from '@quorate/core/internal'
import type { BlobDownload, Blobs } from '../blobs.ts'
import { infoOf } from '../catalog/catalog.ts'
import { pagesOf } from '../catalog/table.ts'
import type { BlobsContext } from '../context.ts'
import { download } from '../download.ts'

/** Yields the description and the content of each blob, and returns the totals. */
export async function* exportBlobs(
  context: BlobsContext,
  blobs: Pick<Blobs, 'get' | 'list'>,
  hold: string | undefined,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, SectionSummary['counts']> {
  const { catalog, tasks } = context
  const counts = { blobs: 0, bytes: 0 }

  async function getKept(name: string, own: AbortSignal): Promise<BlobDownload | undefined> {
    const blob = hold === undefined ? undefined : await catalog.holds.kept(hold, name, own)
    if (blob === undefined) return undefined
    // The garbage collection of release 0.8.0 respects leases, but not holds.
    await catalog.renew(blob.upload, own).catch(() => {})
    if (blob.sizeBytes > 0 && (await catalog.hashOf(blob.upload, 0, own)) === undefined)
      return undefined
    return { info: infoOf(name, blob), body: download(context, name, blob, { signal }) }
  }

  /** A blob is kept before it is deleted, so each range of kept names is read after the same range of existing names. */
  async function* names(): AsyncGenerator<string> {
    let start = ''
    for await (const page of pagesOf(blobs.list({ signal }))) {
      const listed = page.map(({ name }) => name)
      const end = `${listed.at(-1)}\0`
      yield* listed
      for await (const name of keptNames(start, end)) if (!listed.includes(name)) yield name
      start = end
    }
    yield* keptNames(start)
  }

  async function* keptNames(start: string, end?: string): AsyncGenerator<string> {
    if (hold === undefined) return
    for await (const name of catalog.holds.names(hold, start, signal)) {
      if (end !== undefined && compareBytes(encodeUtf8(name), encodeUtf8(end)) >= 0) return
      yield name
    }
  }

  for await (const name of names()) {
    const found =
      (await blobs.get(name, { signal })) ?? (await tasks.run(signal, (own) => getKept(name, own)))
    if (found === undefined) continue
    yield encodeUtf8(JSON.stringify(found.info))
    yield* found.body
    counts.blobs++
    counts.bytes += found.info.sizeBytes
  }
  if (hold === undefined) return counts
  if ((await tasks.run(signal, (own) => catalog.holds.live(own))).includes(hold)) return counts
  throw new QuorateError(
    'SESSION_EXPIRED',
    'the backup has stalled for so long that it may lack blobs to which its keys refer: take another backup',
  )
}
