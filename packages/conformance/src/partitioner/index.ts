// The suites for partitioners and placements: every check by itself, and one call each that
// registers all that apply with a test runner.
/**
 * Conformance tests for partitioners and key placements.
 *
 * The checks work with any test runner, and declared capabilities determine which checks apply.
 * Deliberately faulty implementations show that the checks can fail.
 *
 * @packageDocumentation
 */
export { brokenPartitioners, brokenPlacements } from './broken.ts'
export type { BrokenSubject } from './broken.ts'
export { partitionerChecks, partitionerConformance } from './partitioner-suite.ts'
export type {
  PartitionerCheck,
  PartitionerConformanceOptions,
  PartitionerSubject,
  PartitionerSupport,
  SuiteMember,
} from './partitioner-suite.ts'
export { placementChecks, placementConformance } from './placement-suite.ts'
export type {
  PlacementCheck,
  PlacementConformanceOptions,
  PlacementPromises,
  PlacementSubject,
  PlacementUnderTest,
} from './placement-suite.ts'
export type { ConformanceOptions, TestRunner } from '../test-runner.ts'
