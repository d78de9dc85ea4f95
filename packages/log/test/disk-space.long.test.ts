// Topics with the default log retention: a short absence costs no copy, and low disk space stops only appends.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '@quorate/test-support/time/eventually'
import { expect, it, onTestFinished, vi } from 'vitest'
import { raft } from '@quorate/raft'
import { createHost, prometheusMetrics } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { createLog } from '../src/index.ts'

const CALL = { timeoutMs: 60_000 }

function hostsOf(members: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-log-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const network = memoryNetwork()
  return Promise.all(
    members.map(async (id) => {
      const [storage, metrics] = [memoryStorage(), prometheusMetrics()]
      const host = await createHost({ id, storage, metrics, transport: network.transport() })
      onTestFinished(() => host.close())
      const open = async () => {
        const snapshots = { everyEntries: 200 }
        const log = await createLog({
          host,
          consensus: raft(),
          members,
          directory,
          snapshots,
          maintenanceMs: 50,
        })
        onTestFinished(() => log.close())
        return log
      }
      const partition = () =>
        host
          .replicas()
          .find(({ group }) => group.endsWith('-0'))
          ?.consensus()
      return { id, storage, metrics, open, partition, log: await open() }
    }),
  )
}

it('a voter that missed less than its partition catches up from the log', async () => {
  const hosts = await hostsOf(['a', 'b', 'c'])
  const topic = await hosts[0]!.log.createTopic('t', CALL)
  await hosts[0]!.log.append('t', [{ value: new Uint8Array(900_000) }], CALL)
  // Any other leader soon transfers leadership to the partition's first host.
  const leader = hosts.find(({ id }) => id === topic.hosts[0]![0])!
  await eventually(() => leader.partition()?.role === 'leader')
  const absent = hosts.find((host) => host !== leader)!
  const isCurrent = (): boolean =>
    absent.partition()?.appliedIndex === leader.partition()?.lastIndex
  await eventually(isCurrent)
  // Its next acknowledgement also covers the large record.
  await leader.log.append('t', [{ value: 'x' }], CALL)
  await eventually(isCurrent)
  await absent.log.close()
  for (let count = 0; count < 1_300; count++) await leader.log.append('t', [{ value: 'x' }], CALL)
  await absent.open()
  await eventually(isCurrent)
  for (const { metrics } of hosts)
    expect(metrics.text()).not.toMatch(/^quorate_snapshot_bytes_total.* [1-9]/m)
})

it('refuses appends with NO_SPACE while space is low, but applies retention and deletes topics', async () => {
  const { log, storage } = (await hostsOf(['a']))[0]!
  await log.createTopic('t', { segmentBytes: 1_024 })
  const append = () => log.append('t', [{ value: new Uint8Array(1_024) }], CALL)
  for (let count = 0; count < 5; count++) await append()
  const spaceLow = vi.spyOn(storage, 'spaceLow', 'get').mockReturnValue(true)
  await expect(append()).rejects.toMatchObject({ code: 'NO_SPACE' })
  await log.changeTopic('t', { retention: { bytes: 1_024 } })
  await eventually(async () => (await log.offsets('t'))[0]?.first === 4)
  spaceLow.mockReturnValue(false)
  await append()
  spaceLow.mockReturnValue(true)
  await log.deleteTopic('t')
  expect(await log.topics()).toEqual([])
})
