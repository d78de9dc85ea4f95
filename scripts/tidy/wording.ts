// The words of documents and sources. They name the leader, the host or the caller: with a person in
// its place, a reader has to find out which of them is meant.
import type { FileRule } from './rule.ts'

const person = /\b(?:who(?:ever)|(?:no|some|any|every)(?:body))\b/i

/** Whether a path is a document, or a source that is no test. */
function isProse(path: string): boolean {
  if (path.endsWith('.md')) return !/\/results\/|CHANGELOG/.test(path)
  return /^(?:packages|apps)\/[^/]+\/(?:src|web)\/|^scripts\/(?!test\/)/.test(path)
}

const isTest = (path: string): boolean => path.endsWith('.ts') && /\/(?:test|mutants)\//.test(path)

/** A comment or the title of a test; its data may have any word. */
const testProse = /^\s*(?:\/\/|\/?\*|breaks:|(?:it|test|describe)\()/

/** Refuses pronouns that stand for a part of the system. Examples in documents are not checked. */
export const noPersons: FileRule = {
  name: 'no-persons',
  applies: (path) => isProse(path) || isTest(path),
  check({ path, text }) {
    let inCode = false
    return text.split('\n').flatMap((row, index) => {
      if (path.endsWith('.md') && /^\s*```/.test(row)) inCode = !inCode
      const isData = inCode || (isTest(path) && !testProse.test(row))
      const found = isData ? undefined : person.exec(row)?.[0]
      if (found === undefined) return []
      const message = `"${found}": name the thing, such as the leader, a host or the caller`
      return [{ rule: 'no-persons', path, line: index + 1, message }]
    })
  },
}
