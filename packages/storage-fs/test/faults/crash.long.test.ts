// Recovers every crash state of many short runs: all acknowledged writes are kept, no other state appears, and an
// interrupted recovery gives the same result.
import { createRandom } from '@quorate/core'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { CrashRun } from '../support/crash-run.ts'

beforeEach(forbidAssertions)

/** States that differ in a name or a byte: the same one made twice counts once. */
const STATES = Number(process.env['QUORATE_CRASH_STATES'] ?? 200_000)
const SEED = Number(process.env['QUORATE_SEED'] ?? 1)

it(
  `the storage keeps all acknowledged writes in each of ${STATES.toLocaleString('en')} simulated crashes`,
  { timeout: 1_200_000 },
  async () => {
    let [made, distinct, nested, refused] = [0, 0, 0, 0]
    let seed = SEED
    for (; distinct + nested < STATES; seed++) {
      const run = new CrashRun({
        random: createRandom(seed),
        exhaustiveMax: 12,
        nestedEvery: 1000,
        steps: 12,
      })
      try {
        for (let life = 0; life < 4 && distinct + nested + run.distinct < STATES; life++)
          await run.life()
      } catch (error) {
        throw new Error(`QUORATE_SEED=${seed}`, { cause: error })
      }
      made += run.states
      distinct += run.distinct
      nested += run.nested
      refused += run.refused
    }
    console.log(
      `${distinct + nested} different crash states of ${made} made, ${nested} of them left by crashes during recoveries, ${refused} refusals by a full disk, seeds ${SEED} to ${seed - 1}`,
    )
    expect(distinct + nested).toBeGreaterThanOrEqual(STATES)
    // The sweep must cover enough nested crashes and refused writes.
    expect(nested).toBeGreaterThan(STATES / 20)
    expect(refused).toBeGreaterThan(0)
  },
)
