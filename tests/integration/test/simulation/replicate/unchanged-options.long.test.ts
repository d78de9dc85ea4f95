// `replicate` with unchanged options keeps every acknowledged write through crashes, partitions, wiped disks and changes
// of members.
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { describe, expect, onTestFailed, test } from 'vitest'
import { seedsOf } from '../../stores/deployment.ts'
import { Schedule } from './schedule.ts'

describe.each([raft(), paxos()])('$name', (consensus) => {
  test.each(seedsOf('REPLICATE_SEEDS', 200))(
    'after healing, every member writes, and reads each acknowledged write once (SOAK_SEED=%i)',
    async (seed) => {
      const schedule = new Schedule(consensus, seed)
      onTestFailed(() => console.error(schedule.steps.join('\n')))
      const { acknowledged, lists } = await schedule.run()
      for (const list of lists) {
        const lost = [...acknowledged].filter(([item, position]) => list[position] !== item)
        expect(lost, 'lost writes').toEqual([])
        expect(list).toEqual([...new Set(list)])
      }
    },
  )
})
