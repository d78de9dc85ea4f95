// Runs the consensus conformance suite against Raft, with default and with other options.
import { consensusConformance } from '@quorate/conformance/consensus'
import { describe, it } from 'vitest'
import { raft } from '../src/index.ts'

consensusConformance({ name: 'raft', consensus: raft(), test: { describe, it } })

consensusConformance({
  name: 'raft without pre-vote and check-quorum',
  consensus: raft({ preVote: false, checkQuorum: false }),
  test: { describe, it },
})
