// The suite for stores: every check by itself, and one call that registers them all with a test runner.
/**
 * What every store must do, on whatever engine: checks that any test runner can run, and stores that are
 * broken on purpose, to prove that each check can fail.
 *
 * @packageDocumentation
 */
import { registerCheck, unsupported } from '../register-check.ts'
import type { ConformanceOptions } from '../test-runner.ts'
import type { KvCheck, KvHarness, KvPair } from './harness.ts'
import { keyChecks } from './key-checks.ts'
import { rangeChecks } from './range-checks.ts'
import { transactionChecks } from './transaction-checks.ts'
import { writeChecks } from './write-checks.ts'

export type { ConformanceOptions, TestRunner } from '../test-runner.ts'
export type {
  KvCheck,
  KvCheckContext,
  KvHarness,
  KvPair,
  KvSupports,
  KvUnderTest,
  SuiteEntry,
  SuiteEvent,
  SuiteHost,
  SuiteShard,
  SuiteStatus,
  SuiteStep,
  SuiteStepResult,
  SuiteSwap,
  SuiteTransactionResult,
  SuiteWrite,
} from './harness.ts'
export { brokenStores, type BrokenStore } from './broken.ts'

/** Every check. */
export const kvChecks: readonly KvCheck[] = Object.freeze([
  ...keyChecks,
  ...writeChecks,
  ...rangeChecks,
  ...transactionChecks,
])

/** What {@link kvConformance} is given. */
export interface KvConformanceOptions extends ConformanceOptions, KvHarness {}

/**
 * Registers every check as a test. They share one store, which the first of them opens and the last one
 * closes.
 */
export function kvConformance(options: KvConformanceOptions): void {
  const { name, test, supports } = options
  let opened: Promise<KvPair> | undefined
  test.describe(name, () => {
    for (const [at, check] of kvChecks.entries()) {
      const needs = transactionChecks.includes(check) ? 'transactions' : undefined
      const run = async (): Promise<void> => {
        opened ??= options.create()
        const { store, other } = await opened
        await check.run({ store, other, supports, prefix: `check-${at}/` })
      }
      registerCheck(options, check.name, run, unsupported(needs, supports))
    }
    test.it('it closes', async () => {
      await (await opened)?.close()
    })
  })
}
