// What operators see while the disk of one real host hangs. Needs strace, to hold its syncs.
import { spawn, spawnSync } from 'node:child_process'
import { expect, onTestFinished, test } from 'vitest'
import { processCluster } from '../support/processes.ts'

const HOLD = [
  '-qq',
  '-o',
  '/dev/null',
  '-e',
  'trace=fdatasync',
  '-e',
  'inject=fdatasync:delay_enter=600s',
]
const canHold = process.getuid?.() === 0 && spawnSync('strace', [...HOLD, 'true']).status === 0
const PATIENT = { timeout: 60_000, interval: 250 }

test('a host with a hung disk is reported, stops, and returns with its data', async ({ skip }) => {
  skip(!canHold && process.env['QUORATE_REQUIRE_TOOLS'] !== '1', 'needs strace and root')
  const cluster = await processCluster({
    ids: ['a', 'b', 'c'],
    consensus: 'raft',
    shards: 3,
    options: ['--disk-timeout', '20000'],
  })
  onTestFinished(() => cluster.remove())
  await Promise.all(['a', 'b', 'c'].map((id) => cluster.start(id)))
  await using client = await cluster.client()
  const tolerated = async (): Promise<unknown> => (await client.status()).failuresTolerated
  await expect.poll(tolerated, PATIENT).toBe(1)

  const tracer = spawn('strace', [...HOLD, '-f', '-p', `${cluster.pid('c')}`], { stdio: 'ignore' })
  onTestFinished(() => void tracer.kill('SIGKILL'))
  const readyz = new URL('/readyz', cluster.addresses[2]!.replace('ws:', 'http:'))
  await expect.poll(async () => (await fetch(readyz)).text(), PATIENT).toContain('STALLED')
  expect([(await fetch(readyz)).status, await tolerated()]).toEqual([503, 0])
  const { out } = await cluster.run('status', '--connect', cluster.addresses[0]!)
  expect(out).toContain('host c is stalled: a disk write has been pending')
  expect(out).toContain('under-replicated: host c has stalled')
  for (const key of 'abcdefgh') await client.put(key, '1', { timeoutMs: 60_000 })
  await expect.poll(() => cluster.log('c'), PATIENT).toContain('has not completed in 20 s')

  tracer.kill('SIGKILL')
  await cluster.kill('c')
  await cluster.start('c')
  await expect.poll(tolerated, PATIENT).toBe(1)
})
