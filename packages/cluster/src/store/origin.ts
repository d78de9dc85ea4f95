// Records where in the source code a store was defined. When a development server reloads a module
// (hot reload), Quorate uses this location to distinguish an edited definition from an unrelated
// definition that has the same name.

/** One frame of the call stack between a module's top level and `defineStore`. */
export interface OriginFrame {
  /** The file's path or URL, without the query string that a development server adds on reload. */
  readonly file: string
  /**
   * The hash of the file's source text, and the offset of this frame's call in that text. Only the
   * V8 engine reports these values.
   */
  readonly place?: { readonly hash: string; readonly offset: number }
}

interface CallSite {
  getScriptNameOrSourceURL(): string | null | undefined
  getFunctionName(): string | null
  getScriptHash(): string
  getPosition(): number
}

interface NodeProcess {
  readonly env: Readonly<Record<string, string | undefined>>
  getBuiltinModule?(name: 'vm'): { runInNewContext(code: string): Trace }
}

type Trace = (callee: object) => readonly CallSite[] | string

/**
 * Code that captures the frames of the call stack. It sets `Error.prepareStackTrace`, so it runs in
 * a separate VM context to leave the application's `Error` unchanged.
 */
const TRACE = `Error.prepareStackTrace = (_, sites) => sites;
(callee) => { const holder = {}; Error.captureStackTrace(holder, callee); return holder.stack }`

let trace: Trace | undefined

/**
 * Returns the stack frames that led to the call of `callee`, innermost first. The result is empty
 * in production, in browsers, and on platforms that do not expose the stack.
 */
export function originOf(callee: object): readonly OriginFrame[] {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as NodeProcess | undefined
    if (node?.getBuiltinModule === undefined || node.env['NODE_ENV'] === 'production') return []
    const sites = (trace ??= node.getBuiltinModule('vm').runInNewContext(TRACE))(callee)
    if (typeof sites === 'string') {
      const file = /^\s+at (?:.*?\()?(.+?)(?:\?.*)?:\d+:\d+\)?$/m.exec(sites)?.[1]
      return file === undefined ? [] : [{ file }]
    }
    const topLevel = sites.findIndex((site) => /^(eval)?$/.test(site.getFunctionName() ?? ''))
    return sites.slice(0, topLevel + 1 || undefined).map((site) => ({
      file: (site.getScriptNameOrSourceURL() ?? '').replace(/\?.*/, ''),
      ...('getScriptHash' in site && {
        place: { hash: site.getScriptHash(), offset: site.getPosition() },
      }),
    }))
  } catch {
    return []
  }
}

const RANKED_MAX = 1_024
/**
 * The calls of `defineStore`, grouped by store name and source text. A key holds the store name,
 * and the file and hash of each stack frame. A value lists the calls in the order in which they
 * first ran. Each call is written as the offsets of its stack frames.
 */
const callsBySource = new Map<string, string[]>()

/**
 * Returns the rank of a definition. Among the calls in the same source text that define a store
 * with this name, the first call to run has rank 0, the second has rank 1, and so on. Hot reload
 * identifies a definition by its rank, because editing a file changes the offsets of its calls but
 * keeps their order.
 */
export function rankOf(name: string, origin: readonly OriginFrame[]): number {
  if (origin.length === 0) return 0
  const source = [name, ...origin.map(({ file, place }) => `${file} ${place?.hash}`)].join()
  const call = origin.map(({ place }) => place?.offset).join()
  const calls = callsBySource.get(source) ?? []
  if (!calls.includes(call)) calls.push(call)
  if (callsBySource.size >= RANKED_MAX) callsBySource.clear()
  callsBySource.set(source, calls)
  return calls.indexOf(call)
}
