// Runs the consensus conformance suite against Paxos, and checks that the suite detects deliberately broken cores.
import {
  brokenCores,
  consensusChecks,
  consensusConformance,
  runConsensusCheck,
} from '@quorate/conformance/consensus'
import type { ConsensusHarness } from '@quorate/conformance/consensus'
import { describe, expect, it } from 'vitest'
import { paxos } from '../src/index.ts'

const sound: ConsensusHarness = { consensus: paxos() }

consensusConformance({ ...sound, name: 'paxos', test: { describe, it } })

describe('the conformance suite', () => {
  it.each(brokenCores.map((core) => [core.name, core] as const))(
    'detects a Paxos core with the deliberate defect "%s"',
    (_name, { fails, breaks }) => {
      const check = consensusChecks.find(({ name }) => name === fails)
      if (check === undefined) throw new Error(`no check ${fails}`)
      expect(() => runConsensusCheck(check, { consensus: breaks(paxos()) })).toThrow(/\S/)
    },
  )
})
