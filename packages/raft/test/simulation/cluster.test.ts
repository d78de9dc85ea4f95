// A whole group on the simulator's synchronous cluster: what a user of the package relies on.
import { groupSuite } from '../../../sim/test/support/group-suite.ts'
import { raft } from '../../src/index.ts'

groupSuite(raft(), { entriesPerElection: 1 })
