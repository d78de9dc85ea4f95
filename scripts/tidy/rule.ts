// The shape of a rule: a pure function from the text of one file, or from the whole workspace,
// to problems. Being pure is what lets a test hand it a bad sample and see it object.
import ts from 'typescript'

/** A tracked file. Paths are relative to the root, with forward slashes. */
export interface SourceFile {
  readonly path: string
  readonly text: string
}

/** One objection, with the line to open. */
export interface Problem {
  readonly rule: string
  readonly path: string
  readonly line: number
  readonly message: string
}

/** A rule about one file at a time. */
export interface FileRule {
  readonly name: string
  applies(path: string): boolean
  check(file: SourceFile): Problem[]
}

interface Parsed {
  readonly tree: ts.SourceFile
  readonly all: readonly ts.Node[]
}

let latest: (Parsed & { readonly file: SourceFile }) | undefined

/** The syntax tree of a file, and its nodes. All rules look at one file before the next, so only one tree is kept. */
function parse(file: SourceFile): Parsed {
  if (latest?.file === file) return latest
  const tree = ts.createSourceFile(file.path, file.text, ts.ScriptTarget.ES2023, true)
  latest = { file, tree, all: nodes(tree) }
  return latest
}

/** Every node of a tree, parents first. */
function nodes(root: ts.Node, found: ts.Node[] = []): ts.Node[] {
  found.push(root)
  // `getChildren` also returns documentation comments, but scans every token again.
  found.push(...((root as { jsDoc?: ts.JSDoc[] }).jsDoc ?? []))
  ts.forEachChild(root, (child) => void nodes(child, found))
  return found
}

/** The 1-based line on which a node starts. */
function lineOf(tree: ts.SourceFile, node: ts.Node): number {
  return tree.getLineAndCharacterOfPosition(node.getStart(tree)).line + 1
}

/** A rule over syntax trees: `visit` names what is wrong with a node, or returns undefined. */
export function syntaxRule(
  name: string,
  applies: (path: string) => boolean,
  visit: (node: ts.Node, file: SourceFile) => string | undefined,
): FileRule {
  return {
    name,
    applies,
    check(file) {
      const { tree, all } = parse(file)
      const problems: Problem[] = []
      for (const node of all) {
        const message = visit(node, file)
        if (message === undefined) continue
        problems.push({ rule: name, path: file.path, line: lineOf(tree, node), message })
      }
      return problems
    },
  }
}

/** Whether a comment is on the line where a node starts, or on the line above. */
export function isExplained(node: ts.Node, text: string): boolean {
  const start = node.getStart()
  const lineStart = text.lastIndexOf('\n', start - 1) + 1
  const lineEnd = text.indexOf('\n', start)
  const own = text.slice(start, lineEnd === -1 ? text.length : lineEnd)
  const before = text.slice(0, lineStart).trimEnd()
  const above = before.slice(before.lastIndexOf('\n') + 1).trim()
  return /\/\/\s*\w/.test(own) || above.startsWith('//') || above.endsWith('*/')
}

/** The workspace folder of a path: `raft` for `packages/raft/src/log.ts`. */
export function packageOf(path: string): string | undefined {
  return /^packages\/([^/]+)\//.exec(path)?.[1]
}

/** Whether a path is a source file of a published package. */
export function isPackageSource(path: string): boolean {
  return /^packages\/[^/]+\/src\/.*\.ts$/.test(path)
}

/** Whether a path is TypeScript or JavaScript of this repository, tests and scripts included. */
export function isCode(path: string): boolean {
  return /\.(ts|tsx|mts|mjs|cjs|js)$/.test(path)
}
