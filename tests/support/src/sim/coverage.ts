// Separates what a sweep has reached from what it has found.

/**
 * Runs assertions that a sweep has reached its cases, such as every kind of fault.
 *
 * With the fixed seeds, they must hold. New seeds can miss a case by chance, so with `SOAK_SEED` a
 * failure only prints a line, which the soak reports.
 */
export function expectCoverage(assertions: () => void): void {
  if (process.env['SOAK_SEED'] === undefined) return assertions()
  try {
    assertions()
  } catch (error) {
    console.log(`coverage gap: ${String(error).split('\n', 1)[0]}`)
  }
}
