// The entry point `@quorate/cluster/testing`, for the unit tests of applications.
/**
 * Runs a custom store in memory, with a clock that the test advances.
 *
 * @packageDocumentation
 */
export { testStore } from './store/testing/test-store.ts'
export type {
  EachTestStore,
  TestControls,
  TestStore,
  TestStoreOptions,
} from './store/testing/test-store.ts'
