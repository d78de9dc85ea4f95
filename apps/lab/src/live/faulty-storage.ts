// Makes a real storage slow, full or broken, as its contract describes that, and damages real files.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { HostStorage, LogStorage } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { DumpedRecord } from '@quorate/storage-fs'
import { dumpStore } from '@quorate/storage-fs'
import type { Conditions } from './protocol.ts'

/** What a slow disk adds to each write. */
const SLOW_MS = 200
/** Positions count from the end of this file's header. A lab does not write enough to fill it. */
const FIRST_SEGMENT = '0000000001.seg'
/** The header of a segment, and that of a record: docs/internals/storage.md has the format. */
const HEADERS_BYTES = 4_096 + 32

/** Replaces the `write` of each log of a storage. */
export function injectDiskFaults(storage: HostStorage, disk: () => Conditions['disk']): void {
  const group = storage.group.bind(storage)
  storage.group = (...named): LogStorage => {
    const log = group(...named)
    const write = log.write.bind(log)
    /** The batch that found the disk full: later ones are refused until it is written. */
    let refused: number | undefined
    let earlier: Promise<unknown> = Promise.resolve()
    log.write = async (batch) => {
      const faults = disk()
      if (faults.includes('failed-sync'))
        throw new QuorateError('STORAGE_FAILED', 'an fsync has failed; restart the host')
      if (faults.includes('full-disk') || batch.seq > (refused ?? Infinity)) {
        refused = Math.min(batch.seq, refused ?? Infinity)
        throw new QuorateError('NO_SPACE', 'the disk is full')
      }
      refused = undefined
      const done = Promise.all([
        write(batch),
        earlier,
        faults.includes('slow-disk') ? delay(SLOW_MS) : undefined,
      ])
      earlier = done.catch(() => {})
      await done
    }
    return log
  }
}

/** Flips the bits of one byte of an entry in the middle of the log of an unused directory. */
export async function corruptEntry(directory: string): Promise<void> {
  const entries: DumpedRecord[] = []
  await dumpStore(directory, (record) => {
    if (record.segment === 1 && record.type === 'entry' && record.bytes > 0) entries.push(record)
  })
  const record = entries[entries.length >> 1]
  if (record === undefined) return
  const file = join(directory, 'log', FIRST_SEGMENT)
  const bytes = readFileSync(file)
  const at = record.position + HEADERS_BYTES
  bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at)
  writeFileSync(file, bytes)
}
