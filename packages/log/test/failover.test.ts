// The failure of one host's disk ends no call and no consumer while a majority works.
import { text, values } from '@quorate/test-support/log/records'
import { describe, expect, it, vi } from 'vitest'
import type { Replica } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { CrashFs } from '@quorate/sim'
import type { World } from './support/sim-log.ts'
import { simulated } from './support/sim-log.ts'

/** The members through which a storage reports its condition to a replica. */
interface Hosted extends Replica {
  readonly cramped: boolean
  onFailed(error: QuorateError): void
}

const broken = new QuorateError('STORAGE_FAILED', 'an I/O error')

function replicaOf({ cluster }: World, group: string, id = cluster.leaderOf(group)): Hosted {
  return cluster
    .host(id as string)
    ?.replicas()
    .find((each) => each.group === group) as Hosted
}

describe('a log with one bad disk', () => {
  it.each(['records', 'consensus log'])('continues if the leader has no room for its %s', (part) =>
    simulated({ staysUp: true, maintenanceMs: 10_000 }, async (world) => {
      const { log, disks, pass } = world
      const { id } = await log.createTopic('t', { segmentBytes: 1_024 })
      const seen: string[] = []
      const consumer = log.consume('t', 'g', ([record]) => void seen.push(text(record?.value)), {
        batch: 1,
      })
      await log.append('t', [{ key: 'k'.repeat(1_024), value: 'one' }])
      await pass(1_000)
      const leader = replicaOf(world, `log-${id}-0`)
      if (part === 'records')
        vi.spyOn(disks.get(leader.id) as CrashFs, 'open').mockImplementation(() => {
          throw new QuorateError('NO_SPACE', 'the disk is full')
        })
      else vi.spyOn(leader, 'cramped', 'get').mockReturnValue(true)
      await log.append('t', [{ value: 'two' }])
      await Promise.race([consumer.done, pass(5_000)])
      expect(seen).toEqual(['one', 'two'])
    }),
  )

  it.each(['a', 'b', 'c'])(
    'serves remote clients after the list of topics has failed on %s',
    (id) =>
      simulated({ staysUp: true }, async (world) => {
        const topic = await world.log.createTopic('t')
        replicaOf(world, 'log-topics', id).onFailed(broken)
        expect(await world.log.topics()).toEqual([topic])
      }),
  )

  it('replaces an idle leader whose compaction could not write the manifest', () =>
    simulated({ staysUp: true }, async (world) => {
      const { log, disks, pass } = world
      const { id } = await log.createTopic('t', { compact: true, segmentBytes: 1_024 })
      const value = 'x'.repeat(1_024)
      await log.append('t', [{ key: 'a', value }])
      const disk = disks.get(replicaOf(world, `log-${id}-0`).id) as CrashFs
      const rename = vi.spyOn(disk, 'rename').mockImplementation(() => {
        throw broken
      })
      await log.append('t', [{ key: 'b', value }])
      while (rename.mock.calls.length === 0) await pass(10)
      expect(await values(log.read('t', 0))).toEqual([value, value])
    }))
})
