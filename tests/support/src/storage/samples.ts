// Sample entries and snapshots, and storages that close when the test ends.
import { buffer } from 'node:stream/consumers'
import type {
  Entry,
  HostStorage,
  LogStorage,
  SnapshotMeta,
} from '../../../../packages/core/src/index.ts'
import {
  membershipOf,
  noMetrics,
  silentLogger,
  systemClock,
} from '../../../../packages/core/src/index.ts'
import { onTestFinished } from 'vitest'

export const RAFT = { name: 'raft', format: 1 } as const

export async function opened<T extends HostStorage>(storage: T): Promise<T> {
  onTestFinished(() => storage.close())
  await storage.open({
    cluster: 'test',
    host: 'a',
    clock: systemClock(),
    logger: silentLogger,
    metrics: noMetrics,
  })
  return storage
}

export function entry(index: number, bytes = 3): Entry {
  return { index, epoch: 1, kind: 'command', payload: new Uint8Array(bytes).fill(index) }
}

export async function writeSnapshot(
  log: LogStorage,
  index: number,
  bytes = 10,
): Promise<SnapshotMeta> {
  const writer = await log.snapshotWriter({
    index,
    epoch: 1,
    membership: membershipOf({ voters: ['a'] }),
  })
  try {
    await writer.write(new Uint8Array(bytes).fill(index))
    return await writer.finish()
  } finally {
    await writer.close()
  }
}

export async function snapshotLength(log: LogStorage, id: string, offset = 0): Promise<number> {
  return (await buffer(log.readSnapshot(id, { offset }))).length
}
