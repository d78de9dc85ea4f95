// Exports for other packages.
export {
  areEqual,
  comparisonInterval,
  reportDifferences,
  scheduleComparisons,
} from '../sets/comparisons.ts'
