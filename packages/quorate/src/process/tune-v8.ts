// V8 settings for a process that runs only a host. An embedded store leaves them to its application.
import { setFlagsFromString } from 'node:v8'

type Flags = Readonly<Record<string, number>>

/**
 * Lets the heap grow by V8's largest default factor between full collections, within the heap limit as before. V8 counts
 * buffers towards that growth, and a host has a small heap and many short-lived buffers: by default it collects every second.
 */
const COLLECTOR: Flags = { 'heap-growing-percent': 300 }

/**
 * For Node 20, which has no mid-tier compiler. Code that runs once per batch would stay unoptimized for minutes, and
 * inlining the write path into each of its callers would keep the compiler busy for seconds. Later versions of V8 have
 * other flags.
 */
const COMPILER_OF_NODE_20: Flags = {
  'interrupt-budget': 8_000,
  'max-inlined-bytecode-size-cumulative': 200,
}

/** The flags for a version of V8, without those that the operator has passed to Node. */
export function v8Flags(version: string, execArgv: readonly string[]): string[] {
  const given = new Set(execArgv.map((flag) => flag.replaceAll('_', '-').split('=')[0]))
  return Object.entries({ ...COLLECTOR, ...(version.startsWith('11.3.') && COMPILER_OF_NODE_20) })
    .filter(([name]) => !given.has(`--${name}`))
    .map(([name, value]) => `--${name}=${value}`)
}

/** Applies {@link v8Flags} to this process. */
export function tuneV8(): void {
  for (const flag of v8Flags(process.versions.v8, process.execArgv)) setFlagsFromString(flag)
}
