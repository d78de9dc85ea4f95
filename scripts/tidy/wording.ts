// The words of documents and sources. They name the leader, the host or the caller: with a person in
// its place, a reader has to find out which of them is meant.
import ts from 'typescript'
import { syntaxRule, type FileRule } from './rule.ts'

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

const fillers = /^(?:an?|the|its?|of|this|that|is|are|their|them|one|in|to|all)$/

/** The words of a name or a sentence that have a meaning, in the singular. */
function wordsOf(text: string): string[] {
  return (text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [])
    .map((word) => word.toLowerCase())
    .filter((word) => !fillers.test(word))
    .map((word) => word.replace(/s$/, ''))
}

/** A comment says more than the name below it. One that names other code, in backticks, does. */
export const noEchoes: FileRule = syntaxRule(
  'no-echoes',
  (path) => /^(?:packages|apps|tests)\/[^/]+\/(?:src|web)\/.*\.ts$/.test(path),
  (node) => {
    if (!ts.isJSDoc(node) || node.tags !== undefined) return undefined
    const { comment, parent } = node
    if (typeof comment !== 'string' || comment.includes('`')) return undefined
    const declared = ts.isVariableStatement(parent)
      ? parent.declarationList.declarations[0]
      : parent
    const name = ts.getNameOfDeclaration(declared as ts.Declaration)?.getText()
    if (name === undefined) return undefined
    const known = wordsOf(name)
    return wordsOf(comment).every((word) => known.includes(word))
      ? `"${comment}" repeats the name ${name}: say more, or remove it`
      : undefined
  },
)
