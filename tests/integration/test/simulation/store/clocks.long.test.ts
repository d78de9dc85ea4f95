// One wrong clock changes no lifetime: schedules that their seed decides, over both algorithms.
// SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more, or other ones.
import { expectCoverage } from '@quorate/test-support/sim/coverage'
import { expect, it } from 'vitest'
import { sampled } from '../sample.ts'
import { runLifetimes } from './clocks.ts'

it.each(['raft', 'paxos'] as const)(
  'keys live as long as they were given, whatever one clock says (%s)',
  { timeout: 3_600_000 },
  async (name) => {
    const count = Number(process.env.SIM_KV_SEEDS ?? sampled(4))
    const first = Number(process.env.SIM_KV_FIRST_SEED ?? 1)
    const total = { found: 0, gone: 0, set: 0 }
    let tried = 0
    let wrong: string | undefined
    for (let seed = first; seed < first + count && wrong === undefined; seed++) {
      const result = await runLifetimes(name, seed)
      tried++
      for (const what of ['found', 'gone', 'set'] as const) total[what] += result[what]
      if (result.wrong !== undefined) wrong = `seed ${seed}: ${result.wrong}`
    }
    const counts = `${total.found} reads found a key, ${total.gone} found it gone, ${total.set} clocks were set`
    console.log(`lifetimes over ${name}: seeds ${first} to ${first + tried - 1}, ${counts}`)
    expect(wrong).toBeUndefined()
    expectCoverage(() => {
      expect(total.found).toBeGreaterThan(count * 20)
      expect(total.gone).toBeGreaterThan(count * 20)
    })
  },
)
