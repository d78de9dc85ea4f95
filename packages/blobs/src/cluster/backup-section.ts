// Blobs in a backup of the cluster. Each blob is a JSON record with its description, followed by records with its
// content. A restore uploads the blobs again, so the target's metadata never goes back in time.
import { Discards } from '@quorate/cluster/internal'
import type { HoldingSection } from '@quorate/cluster/internal'
import { QuorateError, decodeUtf8 } from '@quorate/core'
import type { BlobInfo, Blobs } from '../blobs.ts'
import { sectionOf } from '../context.ts'
import type { BlobsContext } from '../context.ts'
import { exportBlobs } from './export-blobs.ts'
import { importBlobs } from './import-blobs.ts'
import { serviceName } from './service.ts'

const FORMAT = 1

/** The section of one blob store. */
export function blobSection(
  context: BlobsContext,
  blobs: Pick<Blobs, 'get' | 'list' | 'stat'>,
): HoldingSection {
  const { kvName, name: store, tasks } = context
  const section = sectionOf(context)
  return {
    name: section,
    covers: serviceName(store),
    keys: { store: kvName, prefix: `blobs/${store}/` },
    hold: (step, options) =>
      tasks.run(options.signal, async (signal) => {
        const { holds } = context.catalog
        await context.ready(signal)
        if (step.type === 'begin') {
          const id = context.newId()
          await holds.begin(id, signal)
          return id
        }
        await (step.type === 'renew' ? holds.renew(step.id, signal) : holds.end([step.id], signal))
        return undefined
      }),
    async *export({ hold, signal }) {
      return { counts: yield* exportBlobs(context, blobs, hold, signal), manifest: FORMAT }
    },
    async previewImport(records, { overwrite, signal }) {
      if (!overwrite) return []
      const discards = new Discards(section, { blobs: 'blobs that differ from the backup' })
      let contentLeft = 0
      for await (const record of records) {
        if (contentLeft > 0) {
          contentLeft -= record.length
          continue
        }
        const { name, sizeBytes, sha256, type } = JSON.parse(decodeUtf8(record)) as BlobInfo
        contentLeft = sizeBytes
        const current = await blobs.stat(name, { signal })
        if (current !== undefined && (current.sha256 !== sha256 || current.type !== type))
          discards.add('blobs', 1, name)
      }
      return discards.list()
    },
    async check({ manifest }, { overwrite, signal }) {
      if (manifest !== FORMAT) {
        throw new QuorateError(
          'STORAGE_VERSION_MISMATCH',
          `the backup has blobs of format ${JSON.stringify(manifest)}; upgrade the hosts`,
        )
      }
      await tasks.run(signal, (own) => context.ready(own))
      // `blobs.list` is closed during a restore.
      for await (const { key: name, value } of context.catalog.names.scan({ signal })) {
        if (overwrite) return
        if (value.blob === undefined) continue
        throw new QuorateError('CONFLICT', `the cluster has blobs, such as ${JSON.stringify(name)}`)
      }
    },
    import: (records, options) =>
      tasks.run(options.signal, (signal) => importBlobs(context, records, signal)),
  }
}
