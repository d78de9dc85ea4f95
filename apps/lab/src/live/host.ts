// The program of one host process in a live lab: the store over WebSockets and real files. It reports to
// its parent, and ends with it.
import { isQuorateError, systemClock } from '@quorate/core'
import { serveKv } from '@quorate/kv'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { webSocketListener, webSockets } from '@quorate/transport-ws'
import { groupOf } from '../engine/happenings.ts'
import { readKey, startStore } from '../engine/store.ts'
import type { Flight } from '../engine/traffic.ts'
import { Traffic } from '../engine/traffic.ts'
import { faultyClock } from './faulty-clock.ts'
import { corruptEntry, injectDiskFaults } from './faulty-storage.ts'
import { injectFaults } from './faulty-transport.ts'
import type { Conditions, FromHost, HostStart, ToHost } from './protocol.ts'
import { DISK_FAILED, REPORT_MS } from './protocol.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }

const { id, cluster, settings, directory, rejoin, isCorrupted, originMs } = JSON.parse(
  process.argv[2] ?? '',
) as HostStart
const report = (message: FromHost): void => void process.send?.(message)
process.on('disconnect', () => process.exit(0))

let conditions: Conditions = {
  peers: {},
  blocked: [],
  network: 'calm',
  dateOffsetMs: 0,
  clockRate: 1,
  disk: [],
}
const flights: Flight[] = []
const traffic = new Traffic((...event) => report({ kind: 'event', event }))
const transport = webSockets({ listen: LOOPBACK })
injectFaults(
  transport,
  () => conditions,
  (to, delayMs) => {
    const sentMs = performance.timeOrigin + performance.now() - originMs
    const arrivesMs = delayMs === undefined ? undefined : sentMs + delayMs
    flights.push({ from: id, to, sentMs, arrivesMs, messages: traffic.take(id, to) })
  },
)
if (isCorrupted) await corruptEntry(directory)
// `corruptEntry` needs the whole log in the first segment.
const storage =
  settings.storage === 'disk'
    ? fsStorage(directory, { onDamage: 'repair', segmentBytes: 2 ** 25 })
    : memoryStorage()
injectDiskFaults(storage, () => conditions.disk)
const host = await createHost({
  id,
  cluster,
  rejoin,
  transport,
  storage,
  clock: faultyClock(systemClock(), () => conditions),
})
host.on('replicaFailed', ({ error }) => {
  console.error(`host ${id} stops: ${String(error)}`)
  process.exit(isQuorateError(error, 'STORAGE_FAILED') ? DISK_FAILED : 1)
})
process.on('message', (message: ToHost) => {
  if (message.kind !== 'conditions') return
  for (const [peer, address] of Object.entries(message.conditions.peers)) {
    if (peer !== id && address !== conditions.peers[peer]) host.setPeer(peer, address)
  }
  conditions = message.conditions
})
report({ kind: 'peer', address: `ws://${LOOPBACK.host}:${transport.port}` })

const kv = await startStore(host, settings, traffic, rejoin)
const listener = webSocketListener({ ...LOOPBACK, path: '/client' })
await serveKv({ kv, listener, advertise: id })
process.on('message', (message: ToHost) => {
  if (message.kind !== 'read') return
  const reply = (answer: unknown): void =>
    report({ kind: 'read', id: message.id, answer: String(answer) })
  readKey(kv, message.key, message.reads).then(reply, reply)
})
report({ kind: 'client', address: `ws://${LOOPBACK.host}:${listener.port}/client` })

const groups = Array.from({ length: settings.shards }, (_, shard) => groupOf(shard))
setInterval(() => {
  const replicas = new Map(
    groups.map((group) => [group, host.replica(group) && traffic.report(id, group)]),
  )
  report({ kind: 'report', replicas, flights: flights.splice(0) })
}, REPORT_MS)
