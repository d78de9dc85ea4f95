// The same calls and the same partitions at each of the three consistency levels.
import { experiment } from './simulation.ts'

const VERDICTS = { Ok: 'linearizable', Illegal: 'not linearizable', Unknown: 'undecided' }

for (const level of ['ONE', 'QUORUM', 'ALL'] as const) {
  const { answered, verdict } = await experiment(level, 1)
  console.log(`${level}: ${answered} of 120 calls answered, ${VERDICTS[verdict]}`)
}
