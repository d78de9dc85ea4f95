// Runs the shared whole-group test suite against Paxos on the synchronous cluster of the simulator.
import { groupSuite } from '@quorate/test-support/sim/group-suite'
import { paxos } from '../../src/index.ts'

groupSuite(paxos(), { entriesPerElection: 0 })
