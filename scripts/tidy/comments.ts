// Documentation comments must say more than the name of what they document.
import ts from 'typescript'
import { syntaxRule, type FileRule } from './rule.ts'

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
