// Tests wait and clean up in one way, with the helpers of `tests/support`.
// `exempt-tests.json` lists the older files that do not yet, and may only shrink.
import ts from 'typescript'
import exempt from './exempt-tests.json' with { type: 'json' }
import { syntaxRule, type FileRule, type SourceFile } from './rule.ts'
import { isTest } from './tests.ts'

/** The helpers themselves, and the tests of examples and templates, which cannot import them. */
const OUTSIDE =
  /^tests\/support\/.*\/(?:eventually|temporary-directory)\.ts$|^examples\/|\/templates\//

function rule(
  name: keyof typeof exempt,
  objection: (call: ts.CallExpression) => string | undefined,
): FileRule {
  const older = new Set<string>(exempt[name])
  return syntaxRule(
    name,
    (path) => isTest(path) && !OUTSIDE.test(path) && !older.has(path),
    (node) => (ts.isCallExpression(node) ? objection(node) : undefined),
  )
}

/** A short limit fails on a busy machine, and a long one holds a worker. */
export const oneWayToWait: FileRule = rule(
  'one-way-to-wait',
  ({ expression, arguments: [, options] }) => {
    if (!ts.isPropertyAccessExpression(expression) || !ts.isIdentifier(expression.expression))
      return undefined
    const called = `${expression.expression.text}.${expression.name.text}`
    if (/^vi\.wait(?:For|Until)$/.test(called))
      return `${called}: use eventually or eventuallyPasses`
    return called === 'expect.poll' &&
      options !== undefined &&
      !/^\{ interval: \w+ \}$/.test(options.getText())
      ? 'expect.poll must have the default timeout: pass at most { interval }'
      : undefined
  },
)

/** A directory must outlive the hosts that write to it. */
export const oneTemporaryDirectory: FileRule = rule('one-temporary-directory', ({ expression }) => {
  const name = ts.isPropertyAccessExpression(expression) ? expression.name : expression
  return ts.isIdentifier(name) && name.text.startsWith('mkdtemp')
    ? `${name.text}: use temporaryDirectory or sharedDirectory`
    : undefined
})

/** The entries of the list whose files are gone, or now keep the rule. */
export function needlessExemptions(files: readonly SourceFile[]): string[] {
  const byPath = new Map(files.map((file) => [file.path, file]))
  return [oneWayToWait, oneTemporaryDirectory].flatMap((one) =>
    exempt[one.name as keyof typeof exempt]
      .filter((path) => one.check(byPath.get(path) ?? { path, text: '' }).length === 0)
      .map((path) => `${one.name}: ${path}`),
  )
}
