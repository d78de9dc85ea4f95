// The manual clock, shared with the tests of the cluster layer.
export { ManualClock } from '../../../cluster/test/support/manual-clock.ts'
