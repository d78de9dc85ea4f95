// A follower behind links so slow that one message takes longer than the election timeout: the leader stays, and
// the follower catches up. Bandwidth is the only fault; SIM_SEEDS chooses more runs.
import { expect, it } from 'vitest'
import { createRandom } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Fault } from '@quorate/sim'
import { failureReport, simulate } from '@quorate/sim'
import { settingsOf } from './sweep.ts'

const timing = { electionTimeoutMs: 300, heartbeatIntervalMs: 50 }

it.each(['raft', 'paxos'] as const)('a slow link moves no leader (%s)', async (name) => {
  const first = Number(process.env.SIM_FIRST_SEED ?? 1)
  for (let seed = first; seed < first + Number(process.env.SIM_SEEDS ?? 2); seed++) {
    const random = createRandom(seed).fork('slow links')
    // Commands have a few bytes here, so this is what 1 Mbit/s is to values of 1 MB.
    const slow = { bytesPerSecond: 10 + random.below(30), forMs: 3_000 + random.below(1_000) }
    const plan: Fault[] = [
      { atMs: 1_200, kind: 'transfer', group: 'g1', to: 'h1' },
      { atMs: 2_000, kind: 'narrow', from: 'h1', to: 'h3', ...slow },
    ]
    const result = await simulate({
      ...settingsOf(name),
      consensus: { raft, paxos }[name](timing),
      network: {
        loss: 0,
        duplication: 0,
        delayMinMs: 0.2,
        delayMeanMs: 1,
        tail: 0,
        reorder: false,
      },
      members: 3,
      spares: 0,
      groups: 1,
      clients: 2,
      reads: ['quorum'],
      limits: {},
      durationMs: 9_000,
      plan,
      seed,
    })
    expect(result.failure && failureReport(result)).toBeUndefined()
    const transfers = [...result.marks.keys()].filter((mark) => mark.includes('better-connected'))
    expect({ seed, transfers }).toEqual({ seed, transfers: [] })
  }
})
