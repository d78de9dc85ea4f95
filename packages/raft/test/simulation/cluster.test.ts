// A whole group on the simulator's synchronous cluster: what a user of the package relies on.
import { groupSuite } from '@quorate/test-support/sim/group-suite'
import { raft } from '../../src/index.ts'

groupSuite(raft(), { entriesPerElection: 1 })
