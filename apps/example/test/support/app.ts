// Runs the app as a child process, edits copies of it, and pauses it at chosen calls to its hosts.
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'vitest'

export const PATIENT = { timeout: 120_000, interval: 200 }
/** The program that `npm run example` has built. */
export const BUILT = '../dist/main.js'
export const scratch = mkdtempSync(join(tmpdir(), 'quorate-example-'))
export const noDriver = join(scratch, 'no-driver')
export const app = { data: join(scratch, 'data'), origin: '' }

const gate = join(scratch, 'gate')
let child: ChildProcess | undefined

/** Hides both SQLite drivers while the file `noDriver` exists, and delays the calls and responses of hosts that match the file `gate`. */
const HOOKS = `
  const { getBuiltinModule: load, emit } = process
  const fs = load('fs')
  const gate = ${JSON.stringify(gate)}
  process.getBuiltinModule = (name) =>
    /^node:(sqlite|module)$/.test(name) && fs.existsSync(${JSON.stringify(noDriver)}) ? undefined : load(name)
  const gated = (pass) => function retry(...args) {
    const pattern = fs.existsSync(gate) && fs.readFileSync(gate, 'utf8')
    if (!pattern || !JSON.stringify(args).includes(pattern)) return pass.apply(process, args)
    fs.writeFileSync(gate + '.reached', '')
    setTimeout(retry, 20, ...args)
  }
  if (process.send) {
    process.send = gated(process.send)
    process.emit = (name, ...args) =>
      name === 'message' ? gated(emit)(name, ...args) : emit.call(process, name, ...args)
  }`

/** Begins `work`, and runs `meanwhile` while the work is paused at a call to a host. */
export async function halfway<T>(
  call: string,
  work: () => Promise<T>,
  meanwhile: () => Promise<void>,
): Promise<T> {
  rmSync(`${gate}.reached`, { force: true })
  writeFileSync(gate, call)
  const result = work()
  await expect.poll(() => existsSync(`${gate}.reached`), PATIENT).toBe(true)
  await meanwhile().finally(() => writeFileSync(gate, ''))
  return result
}

/** Rejects with the app's error output if it ends instead of serving. */
export async function start(program: string, ...flags: string[]): Promise<void> {
  const preload = `--import=data:text/javascript,${encodeURIComponent(HOOKS)}`
  const path = resolve(import.meta.dirname, '..', program)
  const started = spawn(process.execPath, [preload, path, '--port=0', '--data', app.data, ...flags])
  if (child?.exitCode !== null || child.signalCode !== null) child = started
  const output = String(await Promise.race([once(started.stdout, 'data'), text(started.stderr)]))
  if (!output.startsWith('Short links: ')) {
    if (child === started) child = undefined
    throw new Error(output)
  }
  app.origin = /http:\S+/.exec(output)![0]
}

/** The hosts share the app's output, so `close` also means that no host is left. */
export async function stop(signal: NodeJS.Signals): Promise<void> {
  if (child?.kill(signal)) await once(child, 'close')
}

export const withPartitioner = (call: string): string => withEdit(/hashRing\(.*\)/, call)

/** Copies the app, edits its `compose.ts`, and returns the program. */
export function withEdit(pattern: RegExp, replacement: string): string {
  const root = join(import.meta.dirname, '../../../..')
  const copy = mkdtempSync(join(scratch, 'copy-'))
  for (const path of ['apps/example/src', 'apps/example/run.mjs', 'apps/example/package.json'])
    cpSync(join(root, path), join(copy, path), { recursive: true })
  for (const path of ['packages', 'apps/example/node_modules'])
    symlinkSync(join(root, path), join(copy, path))
  const file = join(copy, 'apps/example/src/compose.ts')
  const source = readFileSync(file, 'utf8').replace('{ hashRing }', '{ hashRing, rangeTable }')
  writeFileSync(file, source.replace(pattern, replacement))
  return join(copy, 'apps/example/run.mjs')
}
