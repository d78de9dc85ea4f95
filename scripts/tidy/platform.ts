// The rules that keep algorithms replayable and packages portable, as far as the linter cannot express them.
// Banned globals and imports of Node are in `.oxlintrc.json`.
import { builtinModules } from 'node:module'
import ts from 'typescript'
import lint from '../../.oxlintrc.json' with { type: 'json' }
import { isPackageSource, packageOf, syntaxRule, type FileRule } from './rule.ts'
import { isLocal } from './scope.ts'

/** The sources of portable packages, as the linter's configuration lists them. */
const portable =
  lint.overrides.find(({ rules }) => 'no-restricted-properties' in rules)?.files ?? []
const synchronous = /^packages\/(?:ring|raft|paxos|core\/src\/algorithm)\//
const promises: ReadonlySet<string> = new Set([
  'Promise',
  'PromiseLike',
  'AsyncIterable',
  'AsyncGenerator',
  'queueMicrotask',
])
/** The files that wrap the platform. */
const wrappers: ReadonlySet<string> = new Set([
  'packages/cluster/src/backup/deflate.ts',
  'packages/cluster/src/operate/process-gauges.ts',
  'packages/cluster/src/store/origin.ts',
  'packages/core/src/async-context.ts',
  'packages/core/src/clock.ts',
  'packages/core/src/random.ts',
  'packages/core/src/memory-limits.ts',
  'packages/core/src/run-within.ts',
  'packages/core/src/shared.ts',
  'packages/core/src/volume-space.ts',
  'packages/core/src/watchdog.ts',
  'packages/runtime/src/disk/database-files.ts',
  'packages/runtime/src/disk/free-space.ts',
  'packages/kv/src/transactions/async-context.ts',
])
/** The files that may import `systemClock` and `randomSeed`. */
const systemUsers: ReadonlySet<string> = new Set([
  // Defaults of the options `clock` and `random`.
  'packages/cluster/src/store/remote/connect-store.ts',
  'packages/kv/src/client/connect.ts',
  'packages/kv/src/engine/engine-store.ts',
  'packages/runtime/src/host/create-host.ts',
  'packages/transport-memory/src/network.ts',
  // Disk IDs of offline tools, and secret transaction IDs.
  'packages/cluster/src/identity/offline.ts',
  'packages/kv/src/transactions/attempts.ts',
  // Offline recovery, which runs without a host.
  'packages/cluster/src/recovery/stopped-host.ts',
  'packages/kv/src/recover-kv.ts',
  // Waits in real time for the task stubs of an application's test.
  'packages/cluster/src/store/testing/test-host.ts',
  // Yields to the event loop, and reads no time.
  'packages/sim/src/run/turn.ts',
])
/** The packages that may open files and connections. */
const withIo =
  /^(?:storage-(?:fs|sqlite|adapter)|transport-ws|blobs|log|resp|kv-etcd|quorate|create-quorate)$/
const ioGlobals: ReadonlySet<string> = new Set([
  'fetch',
  'WebSocket',
  'XMLHttpRequest',
  'indexedDB',
  'localStorage',
])
/** Adapters create IDs and load their framework with these. */
const modulesWithoutIo: ReadonlySet<string> = new Set(['node:crypto', 'node:module'])

function isPure(path: string): boolean {
  return isPackageSource(path) && portable.includes(`packages/${packageOf(path)}/src/**`)
}

/** Whether an identifier reads a global, rather than a variable, a member or a property. */
function isGlobal(node: ts.Identifier): boolean {
  const { parent } = node
  if (ts.isPropertyAccessExpression(parent) && parent.name === node) return false
  if (ts.isQualifiedName(parent) && parent.right === node) return false
  if (ts.isPropertyAssignment(parent) && parent.name === node) return false
  if (ts.isBindingElement(parent) && parent.propertyName === node) return false
  const named =
    ts.isPropertyDeclaration(parent) ||
    ts.isPropertySignature(parent) ||
    ts.isMethodDeclaration(parent) ||
    ts.isMethodSignature(parent) ||
    ts.isAccessor(parent) ||
    ts.isVariableDeclaration(parent) ||
    ts.isImportSpecifier(parent)
  return (!named || parent.name !== node) && !isLocal(node)
}

function memberName(node: ts.Node): string | undefined {
  if (ts.isPropertyAccessExpression(node)) return node.name.text
  if (ts.isElementAccessExpression(node) && ts.isStringLiteralLike(node.argumentExpression)) {
    return node.argumentExpression.text
  }
  return undefined
}

/** The linter takes `declare const process` for a local variable, and would then allow its use. */
export const noDeclaredGlobals: FileRule = syntaxRule(
  'no-declared-globals',
  (path) => isPure(path) && !wrappers.has(path),
  (node) =>
    node.kind === ts.SyntaxKind.DeclareKeyword &&
    (ts.isVariableStatement(node.parent) || ts.isFunctionDeclaration(node.parent)) &&
    !/^declare const console:|unique symbol$/.test(node.parent.getText())
      ? 'a declared global escapes the linter: take it from the context'
      : undefined,
)

/** Code uses the clock and the randomness that it is given, which the simulator replaces. */
export const noSystemClock: FileRule = syntaxRule(
  'no-system-clock',
  (path) => isPure(path) && !systemUsers.has(path),
  (node) => {
    const name = ts.isImportSpecifier(node)
      ? (node.propertyName ?? node.name).text
      : memberName(node)
    return name === 'systemClock' || name === 'randomSeed'
      ? `${name} escapes the simulator: take a Clock or a Random from the context`
      : undefined
  },
)

function importedModule(node: ts.Node): string | undefined {
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) {
    const { moduleSpecifier } = node
    return moduleSpecifier !== undefined && ts.isStringLiteral(moduleSpecifier)
      ? moduleSpecifier.text
      : undefined
  }
  if (!ts.isCallExpression(node) || node.expression.kind !== ts.SyntaxKind.ImportKeyword) {
    return undefined
  }
  const [specifier] = node.arguments
  return specifier !== undefined && ts.isStringLiteralLike(specifier) ? specifier.text : undefined
}

function importedBuiltin(node: ts.Node): string | undefined {
  const name = importedModule(node) ?? ''
  return name.startsWith('node:') || builtinModules.includes(name) ? name : undefined
}

/** No files and no network, except in the packages that provide them. */
export const noIo: FileRule = syntaxRule(
  'no-io',
  (path) => isPackageSource(path) && !withIo.test(packageOf(path) ?? ''),
  (node, { path }) => {
    const remedy = 'can perform I/O: take a storage or a transport instead'
    if (ts.isIdentifier(node) && ioGlobals.has(node.text) && isGlobal(node))
      return `${node.text} ${remedy}`
    if (memberName(node) === 'getBuiltinModule' && !wrappers.has(path))
      return `getBuiltinModule ${remedy}`
    const name = importedBuiltin(node)
    if (name === undefined || modulesWithoutIo.has(name)) return undefined
    const clause = ts.isImportDeclaration(node) ? node.importClause : undefined
    return clause !== undefined && ts.isTypeOnlyImportDeclaration(clause)
      ? undefined
      : `${name} ${remedy}`
  },
)

/** No promise in an algorithm: a step ends in the turn in which it began. */
export const noAsync: FileRule = syntaxRule(
  'no-async',
  (path) => isPackageSource(path) && synchronous.test(path),
  (node) => {
    if (ts.isAwaitExpression(node) || node.kind === ts.SyntaxKind.AwaitKeyword)
      return 'await in a synchronous package'
    if (node.kind === ts.SyntaxKind.AsyncKeyword) return 'async in a synchronous package'
    if (ts.isIdentifier(node) && promises.has(node.text) && isGlobal(node)) {
      return `${node.text} in a synchronous package`
    }
    return undefined
  },
)

/** No await at the top of a module: `require()` of it would throw. */
export const noTopLevelAwait: FileRule = syntaxRule(
  'no-top-level-await',
  isPackageSource,
  (node) => {
    const awaits =
      ts.isAwaitExpression(node) ||
      (ts.isForOfStatement(node) && node.awaitModifier !== undefined) ||
      (ts.isVariableDeclarationList(node) && node.getText().startsWith('await'))
    if (!awaits) return undefined
    for (let at: ts.Node = node.parent; !ts.isSourceFile(at); at = at.parent) {
      if (ts.isFunctionLike(at) || ts.isClassStaticBlockDeclaration(at)) return undefined
    }
    return 'await at the top level of a published module'
  },
)

/** Block counts are converted to bytes in one place, because `bsize` is not always their unit. */
export const noBsize: FileRule = syntaxRule(
  'no-bsize',
  (path) => isPackageSource(path) && path !== 'packages/core/src/volume-space.ts',
  (node) =>
    ts.isIdentifier(node) && node.text === 'bsize'
      ? 'bsize may be far larger than a block: use volumeSpace of core'
      : undefined,
)
