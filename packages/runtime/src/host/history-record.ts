// The host record for the groups that no store guards: the disk counter, and the groups that have stopped (ADR 82).
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { GroupId, HostStorage } from '@quorate/core'
import { GROUP_HISTORIES, readHostRecord, writeHostRecord } from './record-storage.ts'
import type { StoredHistory } from '../history/history-checks.ts'

export interface HistoryRecord extends StoredHistory {
  /** The groups that must not start before they are recovered or dropped, each with the reason. */
  readonly halted: readonly (readonly [GroupId, string])[]
}

/** Resolves with `undefined` if there is no record, or a later release has written another format. */
export async function readHistory(storage: HostStorage): Promise<HistoryRecord | undefined> {
  const bytes = await readHostRecord(storage, GROUP_HISTORIES)
  const record = bytes && (JSON.parse(decodeUtf8(bytes)) as HistoryRecord & { format: number })
  return record?.format === 1 ? record : undefined
}

export function writeHistory(storage: HostStorage, record: HistoryRecord): Promise<void> {
  const bytes = encodeUtf8(JSON.stringify({ ...record, format: 1 }))
  return writeHostRecord(storage, GROUP_HISTORIES, bytes)
}

/** Lets a recovered group start. A recovery may use copies of disks on purpose, so the counter begins again. */
export async function clearHistory(storage: HostStorage, group: GroupId): Promise<void> {
  // The host starts without an unreadable record, and replaces it.
  const record = await readHistory(storage).catch(() => undefined)
  if (record === undefined) return
  await writeHistory(storage, {
    peers: record.peers,
    commits: record.commits.filter(([id]) => id !== group),
    halted: record.halted.filter(([id]) => id !== group),
  })
}
