// No two clients have one lock, tokens grow, and every waiting client is served: schedules that their seed
// decides, over both algorithms. SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more, or other ones.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { expect, it } from 'vitest'
import { sampled } from '../sample.ts'
import { runLocks } from './locks.ts'

it.each(['raft', 'paxos'] as const)(
  'a lock has one holder, and an election an end (%s)',
  { timeout: 3_600_000 },
  async (name) => {
    const count = Number(process.env.SIM_KV_SEEDS ?? sampled(3))
    const first = Number(process.env.SIM_KV_FIRST_SEED ?? 1)
    const total = { acquired: 0, led: 0, lost: 0 }
    let tried = 0
    let wrong: string | undefined
    for (let seed = first; seed < first + count && wrong === undefined; seed++) {
      const result = await runLocks(name, seed)
      tried++
      for (const what of ['acquired', 'led', 'lost'] as const) total[what] += result[what]
      if (result.wrong !== undefined) wrong = `seed ${seed}: ${result.wrong}`
    }
    const counts = `${total.acquired} locks, ${total.led} leaders, ${total.lost} lost`
    console.log(`locks over ${name}: seeds ${first} to ${first + tried - 1}, ${counts}`)
    expect(wrong).toBeUndefined()
    expectCoverage(() => {
      expect(total.acquired).toBeGreaterThan(count * 10)
      expect(total.led).toBeGreaterThan(count * 2)
    })
  },
)
