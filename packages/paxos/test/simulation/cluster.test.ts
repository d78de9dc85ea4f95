// A whole group on the simulator's synchronous cluster: what a user of the package relies on.
import { groupSuite } from '@quorate/test-support/sim/group-suite'
import { paxos } from '../../src/index.ts'

groupSuite(paxos(), { entriesPerElection: 0 })
