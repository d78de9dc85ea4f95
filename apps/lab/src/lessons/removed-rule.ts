// The switch that the patched expressions of `rules.json` read. Only the bundle `without.js` has them.

/** The name of the lesson whose rule is removed. */
export const removedRule = { name: '' }
