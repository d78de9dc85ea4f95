// The suite for storages: every check by itself, and one call that registers them all with a test
// runner.
/**
 * What every storage must do, as checks that any test runner can run, and broken storages that
 * prove that the checks can fail.
 *
 * @packageDocumentation
 */
import { durabilityChecks } from './durability-checks.ts'
import { registerCheck, unsupported } from '../register-check.ts'
import type { ConformanceOptions } from '../test-runner.ts'
import type { StorageCheck, StorageHarness } from './harness.ts'
import { lifeChecks } from './life-checks.ts'
import { logChecks } from './log-checks.ts'
import { snapshotChecks } from './snapshot-checks.ts'

export type { ConformanceOptions, TestRunner } from '../test-runner.ts'
export type { StorageCheck, StorageDisk, StorageFault, StorageHarness } from './harness.ts'
export { brokenStorages, referenceHarness, type BrokenStorage } from './broken.ts'

/** Every check. */
export const storageChecks: readonly StorageCheck[] = Object.freeze([
  ...lifeChecks,
  ...logChecks,
  ...durabilityChecks,
  ...snapshotChecks,
])

/** What {@link storageConformance} is given. */
export interface StorageConformanceOptions extends ConformanceOptions, StorageHarness {}

/**
 * Registers every check as a test. A check of a capability that the storage does not declare in its
 * `supports`, or of a fault that the disk cannot make, is skipped.
 */
export function storageConformance(options: StorageConformanceOptions): void {
  const { name, test } = options
  test.describe(name, () => {
    for (const check of storageChecks) {
      registerCheck(options, check.name, (skip) => runOrSkip(check, options, skip))
    }
  })
}

/** Runs one check where it applies; returns `false` if the suite would report it as skipped. */
export async function runStorageCheck(
  check: StorageCheck,
  harness: StorageHarness,
): Promise<boolean> {
  let hasRun = true
  await runOrSkip(check, harness, () => void (hasRun = false))
  return hasRun
}

async function runOrSkip(
  check: StorageCheck,
  harness: StorageHarness,
  skip: (reason: string) => void,
): Promise<void> {
  const disk = await harness.create()
  const { supports } = disk.storage()
  await disk.close()
  const reason = unsupported(check.needs, supports)
  if (reason !== undefined) return skip(reason)
  if (check.fault !== undefined && !disk.faults.includes(check.fault))
    return skip(`needs the fault "${check.fault}"`)
  await check.run(harness, skip)
  if (check.needsPowerLoss === true && harness.crashKind === 'process-exit')
    skip('needs a power loss, and crash() is only a process exit')
}
