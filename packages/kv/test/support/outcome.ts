// Observes pending calls; shared with the tests of the cluster layer.
export * from '../../../cluster/test/support/outcome.ts'
