// Finds the file that defines a store. When a development server reloads a module (hot reload), Quorate uses the file to
// distinguish an edited definition from a copy in another bundle.

interface CallSite {
  getScriptNameOrSourceURL(): string | null | undefined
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
 * Returns the path or URL of the file that called `callee`, without the query string that a development server adds on
 * reload. The result is `undefined` in production, in browsers, and on platforms that do not expose the stack.
 */
export function callingFile(callee: object): string | undefined {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as NodeProcess | undefined
    if (node?.getBuiltinModule === undefined || node.env['NODE_ENV'] === 'production')
      return undefined
    const sites = (trace ??= node.getBuiltinModule('vm').runInNewContext(TRACE))(callee)
    if (typeof sites === 'string')
      return /^\s+at (?:.*?\()?(.+?)(?:\?.*)?:\d+:\d+\)?$/m.exec(sites)?.[1]
    return sites[0]?.getScriptNameOrSourceURL()?.replace(/\?.*/, '')
  } catch {
    return undefined
  }
}
