// A lease read, a lock and a session under each fault of a clock. SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more
// seeds, or other ones; with more, sessions run over Paxos too.
import { describe, expect, it } from 'vitest'
import { sampledCases } from '../sample.ts'
import { CLOCK_FAULTS, judge } from './clock-faults.ts'

const count = Number(process.env.SIM_KV_SEEDS ?? 1)
const first = Number(process.env.SIM_KV_FIRST_SEED ?? 1)

describe.each([
  ['lease read', 20, ['raft', 'paxos']],
  ['lock', 1, ['raft', 'paxos']],
  // Ten simulated minutes each.
  ['session', 1, count > 1 ? (['raft', 'paxos'] as const) : (['raft'] as const)],
] as const)('a %s', (subject, judgedMin, names) => {
  const faults = Object.entries(CLOCK_FAULTS)

  it.each(subject === 'session' ? sampledCases(faults, 3) : faults)(
    'is right with a clock that is %s',
    { timeout: 3_600_000 },
    async (_, fault) => {
      for (let seed = first; seed < first + count; seed++) {
        for (const name of names) {
          const judged = await judge(subject, fault, name, seed).catch((cause: unknown) => {
            throw new Error(`${name}, SIM_KV_FIRST_SEED=${seed}: ${String(cause)}`, { cause })
          })
          expect(judged).toBeGreaterThanOrEqual(judgedMin)
        }
      }
    },
  )
})
