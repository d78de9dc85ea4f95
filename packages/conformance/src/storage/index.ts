// The suite for storages: every check by itself, and one call that registers them all with a test
// runner.
/**
 * Conformance tests for storages.
 *
 * The checks work with any test runner, and declared capabilities determine which checks apply.
 * Deliberately faulty implementations show that the checks can fail.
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
export { brokenStorages, type BrokenStorage } from './broken.ts'

/** All checks of this suite. */
export const storageChecks: readonly StorageCheck[] = Object.freeze([
  ...lifeChecks,
  ...logChecks,
  ...durabilityChecks,
  ...snapshotChecks,
])

/** Options of {@link storageConformance}. */
export interface StorageConformanceOptions extends ConformanceOptions, StorageHarness {}

/**
 * Registers the storage conformance suite with a test runner.
 *
 * A check is skipped if it requires a capability missing from the storage's `supports`, or a fault
 * that the disk cannot inject.
 *
 * @example
 * ```ts
 * import { describe, it } from 'node:test'
 * import { storageConformance } from '@quorate/conformance/storage'
 * import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
 *
 * storageConformance({
 *   name: 'my storage',
 *   test: { describe, it },
 *   async create() {
 *     const disk = memoryDisk()
 *     return {
 *       storage: () => memoryStorage({ disk }),
 *       crash: async () => disk.crash(),
 *       faults: [],
 *       inject: () => () => {},
 *       damage: async (group, range) => disk.damage(group, range),
 *       close: async () => {},
 *     }
 *   },
 * })
 * ```
 */
export function storageConformance(options: StorageConformanceOptions): void {
  const { name, test } = options
  test.describe(name, () => {
    for (const check of storageChecks) {
      registerCheck(options, check.name, (skip) => runOrSkip(check, options, skip))
    }
  })
}

/**
 * Runs one storage check without a test runner.
 *
 * @returns `false` if the suite would report the check as skipped.
 * @example
 * ```ts
 * import { runStorageCheck, storageChecks } from '@quorate/conformance/storage'
 * import type { StorageHarness } from '@quorate/conformance/storage'
 *
 * declare const harness: StorageHarness
 * for (const check of storageChecks) await runStorageCheck(check, harness)
 * ```
 */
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
