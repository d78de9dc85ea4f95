// Appends to one partition, beside a NATS JetStream stream with three replicas and the bare disk, in alternating slices.
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { ifInstalled, onPorts, putsOf, rowsOf, warmUp } from '../durable-puts/compare.ts'
import type { MeasuredStore } from '../durable-puts/etcd.ts'
import { closedLoop } from '../durable-puts/load.ts'
import { hasNats, startNatsStream } from '../durable-puts/nats.ts'
import { alternate, withStores } from '../slices.ts'
import { patient, startHosts } from './hosts.ts'

const LOADS = [
  { clients: 1, valueBytes: 100 },
  { clients: 64, valueBytes: 100 },
  { clients: 256, valueBytes: 100 },
  { clients: 1, valueBytes: 500_000 },
]

async function startTopic(directory: string, port: number): Promise<MeasuredStore> {
  const { log, stop } = await startHosts(directory, port, 'small', 1)
  return { name: 'quorate', put: (_, value) => log.append('small', [{ value }], patient), stop }
}

async function openFile(directory: string): Promise<MeasuredStore> {
  const file = await open(join(directory, 'bare'), 'a')
  return {
    name: 'bare disk',
    isNative: true,
    put: (_, value) => file.write(value).then(() => file.datasync()),
    stop: () => file.close(),
  }
}

/** Returns the rows of all loads. */
export async function compareAppends(
  settings: Record<'rounds' | 'seconds' | 'warmUp', number>,
  port: number,
  directory: string | undefined,
): Promise<object[]> {
  const { rounds, seconds } = settings
  const starts = [startTopic, ...ifInstalled(hasNats(), 'nats-server', startNatsStream), openFile]
  const rows: object[] = []
  await withStores(onPorts(starts, port), directory, async (stores) => {
    for (const store of stores) await warmUp(store, putsOf(store), settings.warmUp)
    for (const { clients, valueBytes } of LOADS) {
      const slices = await alternate(stores, rounds, ({ put }) =>
        closedLoop(put, { clients, valueBytes, seconds, label: 'topics' }),
      )
      for (const row of rowsOf(stores, slices)) rows.push({ valueBytes, ...row })
    }
  })
  return rows
}
