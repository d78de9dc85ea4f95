// The optional first line of a script, such as `#!lua flags=no-writes`.
import { Failure } from '../protocol/replies.ts'

const FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
])

/** Splits a script into its code and its flags, or returns the error of Redis. */
export function parseScript(source: string): { code: string; flags: string[] } | Failure {
  if (!source.startsWith('#!')) return { code: source, flags: [] }
  const end = source.indexOf('\n')
  if (end < 0) return new Failure('ERR Invalid script shebang')
  const [engine, ...options] = source.slice(0, end).trim().split(/\s+/)
  if (engine !== '#!lua') return new Failure(`ERR Unexpected engine in script shebang: ${engine}`)
  const option = options.find((one) => !one.startsWith('flags='))
  if (option !== undefined) return new Failure(`ERR Unknown lua shebang option: ${option}`)
  const flags = options.flatMap((one) => (one === 'flags=' ? [] : one.slice(6).split(',')))
  const flag = flags.find((one) => !FLAGS.has(one))
  if (flag !== undefined) return new Failure(`ERR Unexpected flag in script shebang: ${flag}`)
  return { code: source.slice(end), flags }
}
