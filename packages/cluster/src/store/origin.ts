// Records which code has created a definition, so that hot reload can tell an edit from another definition of the same name.

/** One call on the way from a module's top level to `defineStore`. */
export interface OriginFrame {
  /** Without the query that a development server adds to reload the file. */
  readonly file: string
  /** The hash of the file's source text, and the place of the call in it. Only V8 reports them. */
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

/** Code that captures call sites. It runs in a separate VM context, so the application's `Error` is not modified. */
const TRACE = `Error.prepareStackTrace = (_, sites) => sites;
(callee) => { const holder = {}; Error.captureStackTrace(holder, callee); return holder.stack }`

let trace: Trace | undefined

/** The calls that have led to `callee`, innermost first. Empty in production, in browsers, and if the platform hides them. */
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
/** For each name and version of the source text, the offsets of the calls that have defined a store. */
const callsBySource = new Map<string, string[]>()

/** How many other calls in the same source text have defined a store of this name before. An edit moves the calls, but keeps their order. */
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
