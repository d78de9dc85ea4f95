// Runs the shared suite for whole groups against Raft, on the simulator's synchronous cluster.
import { groupSuite } from '@quorate/test-support/sim/group-suite'
import { raft } from '../../src/index.ts'

groupSuite(raft(), { entriesPerElection: 1 })
