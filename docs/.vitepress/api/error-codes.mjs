// The addresses of the error codes, which have a heading each in the manual.
import { readFileSync } from 'node:fs'

const page = readFileSync(new URL('../../reference/errors.md', import.meta.url), 'utf8')
const explained = new Set(page.match(/(?<=^#+ )[A-Z_]+$/gm))

/**
 * The address of a code's explanation, or `undefined` for any other word.
 * @param {string} word
 */
export function errorUrl(word) {
  return explained.has(word) ? `/reference/errors#${word.toLowerCase()}` : undefined
}
