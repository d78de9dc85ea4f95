// Stores a host record as the hard state of a group without a log, which every storage writes atomically.
import type { GroupAlgorithm, HostStorage, LogStorage } from '@quorate/core'

const ALGORITHM: GroupAlgorithm = { name: 'host-record', format: 1 }

/** Reads the host record of the service `name` from an open storage. */
export async function readHostRecord(
  storage: HostStorage,
  name: string,
): Promise<Uint8Array | undefined> {
  if (!storage.groups().some(({ id }) => id === groupOf(name))) return undefined
  return withLog(storage, name, async (log) => (await log.load()).hardState)
}

/** Replaces the host record of the service `name` in an open storage; durable when it resolves. */
export function writeHostRecord(
  storage: HostStorage,
  name: string,
  record: Uint8Array,
): Promise<void> {
  return withLog(storage, name, async (log) => {
    await log.load()
    await log.write({ seq: 1, hardState: record, append: [] })
  })
}

function groupOf(name: string): string {
  return `${name}-host`
}

async function withLog<T>(
  storage: HostStorage,
  name: string,
  work: (log: LogStorage) => Promise<T>,
): Promise<T> {
  const log = storage.group(groupOf(name), ALGORITHM)
  try {
    return await work(log)
  } finally {
    await log.close()
  }
}
