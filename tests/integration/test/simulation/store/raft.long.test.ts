// The store over Raft, simulated: every schedule of faults, moves and changes of hosts that its seed
// decides. SIM_KV_SEEDS and SIM_KV_FIRST_SEED choose more, or other ones; a failure prints its replay.
import { describe } from 'vitest'
import { judgeSuite, simKvSuite } from './suite.ts'

describe('the store over raft', () => {
  simKvSuite('raft')
})
describe('the judges', () => {
  judgeSuite()
})
