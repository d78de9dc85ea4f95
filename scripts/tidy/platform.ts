// What keeps algorithms replayable and packages portable: no clock, no randomness, no timers,
// no operating system where they were not handed in, and no promise inside an algorithm.
import { builtinModules } from 'node:module'
import ts from 'typescript'
import { isPackageSource, packageOf, syntaxRule, type FileRule } from './rule.ts'
import { isLocal } from './scope.ts'

const pure: ReadonlySet<string> = new Set([
  'core',
  'ring',
  'raft',
  'paxos',
  'runtime',
  'cluster',
  'kv',
  'keyv',
  'sim',
  'linearizability',
  'storage-memory',
  'transport-memory',
])
const synchronous = /^packages\/(?:ring|raft|paxos|core\/src\/algorithm)\//
const bannedGlobals: ReadonlySet<string> = new Set([
  'Buffer',
  'process',
  'Date',
  'performance',
  'crypto',
  'setTimeout',
  'setInterval',
  'setImmediate',
  'require',
  '__dirname',
  '__filename',
  'navigator',
  // Each of these reaches every other global, as in `Reflect.get(globalThis, 'process')`.
  'globalThis',
  'global',
  'self',
  'window',
  'eval',
])
const promises: ReadonlySet<string> = new Set([
  'Promise',
  'PromiseLike',
  'AsyncIterable',
  'AsyncGenerator',
  'queueMicrotask',
])
/** The files that wrap the platform, with the banned globals that each may use. */
const wrappers: Readonly<Record<string, readonly string[]>> = {
  'packages/core/src/clock.ts': ['globalThis', 'Date', 'performance'],
  'packages/core/src/random.ts': ['crypto'],
  'packages/core/src/memory-limits.ts': ['globalThis'],
  'packages/core/src/run-within.ts': ['globalThis'],
  'packages/core/src/shared.ts': ['globalThis'],
  'packages/core/src/volume-space.ts': ['globalThis'],
  'packages/core/src/watchdog.ts': ['globalThis'],
  'packages/kv/src/disk/free-space.ts': ['globalThis'],
  'packages/kv/src/transactions/async-context.ts': ['globalThis'],
}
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
  // Waits in real time for the task stubs of an application's test.
  'packages/cluster/src/store/testing/test-host.ts',
  // Yields to the event loop, and reads no time.
  'packages/sim/src/run/turn.ts',
])
/** Files outside the pure packages that a browser bundles too. */
const browserSide: readonly RegExp[] = [
  /^packages\/transport-ws\/src\/(?:browser[a-z-]*|client-connection|positive)\.ts$/,
  /^packages\/quorate\/src\/(?:browser|client\/addresses|client\/connect-with)\.ts$/,
  /^packages\/storage-adapter\/src\/(?!files\.ts$)/,
  /^packages\/conformance\/src\//,
]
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
  return isPackageSource(path) && pure.has(packageOf(path) ?? '')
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

/** No ambient time, randomness, timers or process in a package that runs anywhere. */
export const noBannedGlobals: FileRule = syntaxRule('banned-globals', isPure, (node, { path }) => {
  if (!ts.isIdentifier(node)) return undefined
  // The type of a date reads no clock.
  if (node.text === 'Date' && ts.isTypeReferenceNode(node.parent)) return undefined
  const name = bannedUse(node)
  if (name === undefined || wrappers[path]?.includes(name) === true || !isGlobal(node))
    return undefined
  return `${name} is not available here: take it from the context`
})

/** The banned global or member that an identifier gives access to, if any. */
function bannedUse({ text, parent }: ts.Identifier): string | undefined {
  if (bannedGlobals.has(text)) return text
  // Without a member, as in `const { random } = Math`, every member is within reach.
  if (text === 'Math' && (memberName(parent) ?? 'random') === 'random') return 'Math.random'
  if (text === 'AbortSignal' && memberName(parent) === 'timeout') return 'AbortSignal.timeout'
  return text === 'Function' && ts.isCallOrNewExpression(parent) ? text : undefined
}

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

/** No `node:` import and no Buffer where a browser runs the code. */
export const noNode: FileRule = syntaxRule(
  'no-node',
  (path) => isPure(path) || browserSide.some((files) => files.test(path)),
  (node) => {
    if (ts.isIdentifier(node) && node.text === 'Buffer' && isGlobal(node)) {
      return 'Buffer exists in Node alone: use Uint8Array'
    }
    const name = importedBuiltin(node)
    return name === undefined ? undefined : `imports ${name}, which a browser does not have`
  },
)

/** No files and no network, except in the packages that provide them. */
export const noIo: FileRule = syntaxRule(
  'no-io',
  (path) => isPackageSource(path) && !withIo.test(packageOf(path) ?? ''),
  (node, { path }) => {
    const remedy = 'can perform I/O: take a storage or a transport instead'
    if (ts.isIdentifier(node) && ioGlobals.has(node.text) && isGlobal(node))
      return `${node.text} ${remedy}`
    if (memberName(node) === 'getBuiltinModule' && !(path in wrappers))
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
