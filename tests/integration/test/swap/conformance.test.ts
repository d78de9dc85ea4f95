// `switchable` keeps the contract of a consensus core, whichever algorithm it starts with.
import { consensusConformance } from '@quorate/conformance/consensus'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { switchable } from '@quorate/runtime'
import { describe, it } from 'vitest'

for (const consensus of [switchable(raft(), paxos()), switchable(paxos(), raft())])
  consensusConformance({
    name: `switchable from ${consensus.name}`,
    consensus,
    test: { describe, it },
  })
