// Warns of misspelt options. Releases up to 0.3.0 ignored them, so a refusal would stop programs that work.
import { isQuorateError } from '@quorate/core'
import { rejectMisspeltOptions } from '@quorate/core/internal'
import type { SpellingHints } from '@quorate/core/internal'

declare const console: { warn(message: string): void }

const WARNINGS_MAX = 100
const warned = new Set<string>()

/** Warns of the names that resemble an absent option, once per name and process. */
export function warnOfMisspeltOptions(
  options: object,
  known: readonly string[],
  of: string,
  hints: SpellingHints = {},
): void {
  try {
    rejectMisspeltOptions(options, known, of, hints)
  } catch (error) {
    if (!isQuorateError(error)) throw error
    const name = String(error.details?.['option'])
    if (!warned.has(name) && warned.size < WARNINGS_MAX) {
      warned.add(name)
      console.warn(`@quorate/ring ignores the ${error.message} Correcting the name can move keys.`)
    }
    // The error names only the first misspelt option.
    const { unrelated = [] } = hints
    if (!unrelated.includes(name))
      warnOfMisspeltOptions(options, known, of, { ...hints, unrelated: [...unrelated, name] })
  }
}
