// Numbers in options that are not refused: a program in JavaScript may pass them as they come from
// the environment, as a text, or as `NaN` from a variable that is not set.

/** The number that `given` stands for, or `fallback` if there is none: a limit of `NaN` is never reached. */
export function numberOr(given: number | undefined, fallback: number): number {
  // `Number` would make 0 of `null` and of an empty text.
  const value = given === 0 ? 0 : Number(given || NaN)
  return Number.isNaN(value) ? fallback : value
}
