// The round trips of each call, and the latency beside a distant host, in simulated time.
//
//   bench round-trips
import { record } from './record.ts'
import { keyTrips, withFarHost } from './round-trips/measure.ts'

const SEED = 1
const results: Record<string, unknown> = {}
for (const algorithm of ['raft', 'paxos']) {
  results[algorithm] = {
    tripsWithOneLeader: await keyTrips(algorithm, SEED, 'aaaaaa'),
    tripsWithSpreadLeaders: await keyTrips(algorithm, SEED, 'abcabc'),
    farHostLeadsNothing: await withFarHost(algorithm, SEED, 'ababab'),
    farHostLeadsShard0: await withFarHost(algorithm, SEED, 'cbabab'),
    farHostLeadsAThird: await withFarHost(algorithm, SEED, 'abcabc'),
    withLeaderZone: await withFarHost(algorithm, SEED, 'abcabc', 'near'),
  }
}
console.dir(results, { depth: null })
record('round-trips', results)
