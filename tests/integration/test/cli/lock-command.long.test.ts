// lock as a person uses it: a program runs while the lock is held, and is ended where it is lost.
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ProcessCluster } from '../support/processes.ts'
import { processCluster, runCommand, startCommand } from '../support/processes.ts'

let cluster: ProcessCluster
let options: readonly string[]

beforeAll(async () => {
  cluster = await processCluster({ ids: ['a'], consensus: 'raft', shards: 4 })
  await cluster.start('a')
  options = ['--connect', cluster.addresses[0] as string]
})
afterAll(() => cluster.remove())

const node = (code: string): readonly string[] => ['--', process.execPath, '-e', code]

it('runs a program with a growing token, and ends with its exit code', async () => {
  const program = node('console.log(process.env.QUORATE_LOCK_FENCE); process.exit(7)')
  const first = await runCommand('lock', ...options, 'job', ...program)
  const second = await runCommand('lock', ...options, '--wait', '0', 'job', ...program)
  expect([first.code, second.code]).toEqual([7, 7])
  expect(Number(second.out)).toBeGreaterThan(Number(first.out))
  const missing = await runCommand('lock', ...options, 'job', '--', './no-such-program')
  expect(missing.code).toBe(2)
  expect(missing.err).toContain('no-such-program cannot be run')
})

/** A script whose subprocess keeps standard output open, so `close` shows that both have ended. */
const endless = ['--', 'sh', '-c', '(echo runs; exec sleep 600); true']

/** Starts a holder; resolves once its program runs, or it has ended. */
async function hold(name: string, ttlMs: number) {
  const holder = startCommand('lock', ...options, '--ttl', String(ttlMs), name, ...endless)
  const exited = once(holder, 'close')
  holder.stderr.resume()
  await Promise.race([exited, once(createInterface({ input: holder.stdout }), 'line')])
  return { holder, exited }
}

it('runs nothing while another has the lock', async () => {
  const { holder, exited } = await hold('held', 600_000)
  const other = await runCommand(
    'lock',
    ...options,
    '--wait',
    '0',
    'held',
    ...node('console.log(1)'),
  )
  holder.kill('SIGTERM')
  await exited
  expect([other.code, other.out]).toEqual([4, ''])
})

it('ends the program and its subprocesses where the lock is lost', async () => {
  const { exited } = await hold('lost', 1_000)
  await runCommand('del', ...options, 'quorate.lock/{lost}/holder')
  expect(await exited).toEqual([6, null])
})

it('--foreground keeps the process group, and so the terminal, and still ends the program', async () => {
  const program = node(`
    try { process.kill(-process.pid, 0); console.log('own group') } catch { console.log('shared group') }
    setInterval(() => {}, 1000)`)
  const holder = startCommand('lock', ...options, '--foreground', 'prompt', ...program)
  const exited = once(holder, 'close')
  holder.stderr.resume()
  const line = await once(createInterface({ input: holder.stdout }), 'line')
  holder.kill('SIGTERM')
  expect([line, await exited]).toEqual([['shared group'], [143, null]])
})

it.each([
  ['SIGHUP', [143, null]],
  ['SIGKILL', [null, 'SIGKILL']],
] as const)('ends the subprocesses of the program on %s', async (signal, status) => {
  const { holder, exited } = await hold(signal, 600_000)
  // A signal in the first milliseconds could precede the watchdog.
  expect((await runCommand('lock', ...options, '--wait', '0', signal, '--', 'true')).code).toBe(4)
  holder.kill(signal)
  expect(await exited).toEqual(status)
})
