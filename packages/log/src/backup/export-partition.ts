// Streams one partition from its leader, page by page, up to where it ended when the export began.
import type { CallOptions } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { BATCH_BYTES_MAX } from '../checks.ts'
import type { LogCalls } from '../client/log-calls.ts'
import { blocksOf, readBatch, recordsOf } from '../wire/batch.ts'
import { concat, EMPTY, pack } from '../wire/message.ts'
import type { Address, ImportedState } from '../wire/requests.ts'
import type { BackupRecord } from './format.ts'

/** @param earlier - the offsets of the groups before the cut of the backup */
export async function* exportPartition(
  calls: LogCalls,
  address: Address,
  call: CallOptions,
  earlier: ImportedState['committed'] | undefined,
): AsyncGenerator<Uint8Array, { records: number; groups: readonly string[] }> {
  const { partition } = address
  const { head: start } = await calls.call(call, (signal) =>
    calls.ask('groups', { ...address, withDetails: true }, signal),
  )
  let { first, next } = start
  let records = 0
  for (let offset = first; offset < next;) {
    const { head, body } = await calls
      .call(call, (signal) => calls.ask('fetch', { ...address, offset, wait: false }, signal))
      .catch((error: unknown) => {
        if (!isQuorateError(error, 'COMPACTED')) throw error
        // Retention has overtaken the export.
        first = error.details['first'] as number
        records = 0
        return { head: { end: first, cleaned: first }, body: EMPTY }
      })
    // Compaction may have removed a record in favour of a later one, which must then be included.
    next = Math.max(next, head.cleaned ?? 0)
    const blocks: Uint8Array[] = []
    for await (const block of blocksOf([body], 'a page of records')) {
      const batch = readBatch(block)
      if (batch.base >= next) break
      blocks.push(block)
      records += [...recordsOf(batch)].length
    }
    // Only the last batch of a page can take it beyond the size of a command.
    const parts = body.length > BATCH_BYTES_MAX ? [blocks.slice(0, -1), blocks.slice(-1)] : [blocks]
    for (const part of parts)
      if (part.length > 0)
        yield pack({ type: 'batches', partition } satisfies BackupRecord, concat(part))
    offset = head.end
  }
  const { details } = start
  const current = new Map(start.committed)
  // A group may have been reset before the cut.
  const committed = (earlier ?? start.committed).map(
    ([name, offset]) => [name, Math.min(offset, current.get(name) ?? offset)] as const,
  )
  const state = {
    first,
    next,
    committed,
    producers: details?.producers ?? [],
    evictions: details?.evictions,
    fence: details?.fence ?? 0,
  }
  yield pack({ type: 'state', partition, state } satisfies BackupRecord)
  return { records, groups: committed.map(([name]) => name) }
}
