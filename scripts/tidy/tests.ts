// How tests are written: one that waits for a time is slow or flaky, and one that wraps a whole
// scenario in `expect` hides the line that failed.
import ts from 'typescript'
import { isCode, isExplained, syntaxRule, type FileRule } from './rule.ts'

/** Whether a path is a test or a fixture. */
export const isTest = (path: string): boolean =>
  isCode(path) && /\/test\/|^tests\/support\//.test(path)

function isPlatformTimer(node: ts.Node): boolean {
  if (ts.isImportSpecifier(node)) return (node.propertyName ?? node.name).text === 'setTimeout'
  return (
    ts.isCallExpression(node) && /^(?:globalThis\.)?setTimeout$/.test(node.expression.getText())
  )
}

/** A test waits for a condition. A timer of the platform needs a comment with its reason. */
export const noSleeps: FileRule = syntaxRule('no-sleeps', isTest, (node, file) =>
  isPlatformTimer(node) && !isExplained(node, file.text)
    ? 'setTimeout without a comment that says why: wait for a condition, or use a manual clock'
    : undefined,
)

function isParameter(name: string, node: ts.Node): boolean {
  const declares = (scope: ts.Node): boolean =>
    ts.isFunctionLike(scope) && scope.parameters.some((one) => one.name.getText() === name)
  return ts.findAncestor(node, declares) !== undefined
}

/** A scenario that a test gets as a parameter is called directly, so that its stack is reported. */
export const noHiddenFailures: FileRule = syntaxRule('no-hidden-failures', isTest, (node) => {
  if (!ts.isPropertyAccessExpression(node) || !node.name.text.startsWith('toThrow'))
    return undefined
  const wrapper = /^expect\(\s*(?:\(\) =>\s*)?(\w+)[\s\S]*\)\s*\.not$/
  const called = wrapper.exec(node.expression.getText())?.[1]
  return called !== undefined && isParameter(called, node)
    ? `not.toThrow hides the line that fails: call ${called} directly`
    : undefined
})

/** An intermittent failure is a fault of the product until shown otherwise, and a retry would hide it. */
export const noRetries: FileRule = syntaxRule(
  'no-retries',
  (path) => isTest(path) || path === 'vitest.config.ts',
  (node, { path }) => {
    if (!ts.isObjectLiteralElementLike(node) || node.name?.getText() !== 'retry') return undefined
    const call = node.parent.parent
    const isOfTest =
      ts.isCallExpression(call) && /^(?:it|test|describe)\b/.test(call.expression.getText())
    return isOfTest || path === 'vitest.config.ts'
      ? 'tests must not be retried: find the cause of the failure'
      : undefined
  },
)
