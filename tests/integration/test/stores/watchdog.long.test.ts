// The watchdog of the system clock, in processes of its own: real stops, pauses and breakpoints.
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { build } from 'esbuild'
import { expect, onTestFinished, test } from 'vitest'

const PRELUDE = `
import { AsyncLocalStorage } from 'node:async_hooks'
import { execSync } from 'node:child_process'
import { Worker, isMainThread } from 'node:worker_threads'
import { systemClock } from '@quorate/core'
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const watch = (limitMs, functions, onEnd) => new Promise((resolve) => systemClock().watch({
  limitMs,
  run(begin) { for (const call of functions) { begin(''); call() } },
  end(hasFinished) { onEnd?.(); resolve(hasFinished) },
}))
`

async function outputOf(program: string, ...flags: string[]): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'quorate-watchdog-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const outfile = join(folder, 'program.mjs')
  const stdin = {
    contents: PRELUDE + program,
    resolveDir: fileURLToPath(new URL('.', import.meta.url)),
  }
  await build({
    stdin,
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    conditions: ['@quorate/source'],
  })
  const options = {
    timeout: 50_000,
    killSignal: 'SIGKILL',
    env: { PATH: process.env['PATH'] },
  } as const
  return (await promisify(execFile)(process.execPath, [...flags, outfile], options)).stdout.trim()
}

test('endless code is stopped, no callback runs before its undo, and none is lost', async () => {
  const output = await outputOf(`
    new AsyncLocalStorage().enterWith(1)
    const [early, seen] = [new MessageChannel(), []]
    await watch(250, [])
    const between = new MessageChannel()
    await new Promise(setImmediate)
    const late = new MessageChannel()
    let isDirty = false
    const look = () => seen.push(isDirty)
    for (const { port2 } of [early, late]) port2.on('message', look)
    between.port2.on('message', () => queueMicrotask(look))
    const dirty = () => {
      isDirty = true
      for (const { port1 } of [early, between, late]) port1.postMessage(0)
      for (const schedule of [setTimeout, setImmediate, queueMicrotask, process.nextTick]) schedule(look)
    }
    const endless = [() => { for (;;) try { block() } catch {} }, () => /(a+)+b/.test('a'.repeat(99))]
    const results = await Promise.all(endless.map((call) => watch(250, [dirty, call], () => (isDirty = false))))
    while (seen.length < 14) await new Promise(setImmediate)
    console.log(...results, seen.includes(true))
    for (const { port2 } of [early, between, late]) port2.close()`)
  expect(output).toBe('false false false')
})

test('without code generation, a beacon sends notices, and a broken beacon does not prevent a stop', async () => {
  const output = await outputOf(
    `
    const notices = new Int32Array(new SharedArrayBuffer(4))
    const spin = (source) => new Promise((end) => systemClock().watch({
      limitMs: 500,
      beacon: { source, data: notices },
      run(begin) { begin(''); for (;;); },
      end,
    }))
    console.log(await spin('() => { throw new Error() }'), await spin('(data) => () => Atomics.add(data, 0, 1)'), notices[0] > 0)`,
    '--disallow-code-generation-from-strings',
  )
  expect(output).toBe('false false true')
})

test('each function has its own limit, and a pause of the process does not count', async () => {
  const output = await outputOf(`
    const pause = () => { execSync('kill -STOP $PPID; sleep 2; kill -CONT $PPID'); block(200) }
    console.log(await watch(1500, [...Array(6).fill(() => block(300)), pause]))`)
  expect(output).toBe('true')
})

test('time at a breakpoint does not count, and an endless function is still stopped in a debugger', async () => {
  const output = await outputOf(
    `
    if (isMainThread) {
      const worker = new Worker(new URL(import.meta.url), { execArgv: [] })
      await new Promise((resolve) => worker.once('message', resolve))
      let heldMs = -Date.now()
      console.log(await watch(600, [() => { debugger; heldMs += Date.now() }]), heldMs > 1000, await watch(250, [() => { for (;;); }]))
      await worker.terminate()
    } else {
      const session = new (await import('node:inspector')).Session()
      const { parentPort } = await import('node:worker_threads')
      setInterval(() => {}, 1000)
      session.connectToMainThread()
      session.on('Debugger.paused', () => setTimeout(() => session.post('Debugger.resume'), 2000))
      session.post('Debugger.enable', () => parentPort.postMessage(0))
    }`,
    '--inspect=127.0.0.1:0',
  )
  expect(output).toBe('true true false')
})

test('a worker thread runs functions, and stops an endless one', async () => {
  const output = await outputOf(`
    if (isMainThread) new Worker(new URL(import.meta.url))
    else console.log(await watch(60000, [() => block(300)]), await watch(250, [block]))`)
  expect(output).toBe('true false')
})
