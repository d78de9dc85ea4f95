// `--state disk` in real processes: kills, a forgotten flag, and an installation without the optional dependency.
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { CLI, processCluster } from '../support/processes.ts'

const patient = { timeoutMs: 120_000 }

it('keeps acknowledged writes through SIGKILL, a start without the flag and a switch to memory', async () => {
  const cluster = await processCluster({
    ids: ['a'],
    consensus: 'raft',
    shards: 1,
    options: ['--replicas', '1'],
  })
  onTestFinished(() => cluster.remove())
  const files = join(cluster.data, 'a', 'state', 'values')
  let written = 0
  for (const flags of [['--state', 'disk'], [], ['--state', 'memory']]) {
    await cluster.start('a', flags)
    await using kv = await cluster.client()
    for (let at = 0; at < written; at++)
      expect((await kv.get(`key ${at}`, patient))?.value.at(-1)).toBe(at)
    if (flags.includes('memory')) break
    // Enough to truncate the log.
    for (const end = written + 20; written < end; written++)
      await kv.put(`key ${written}`, new Uint8Array(1e6).fill(written), patient)
    await cluster.kill('a')
    expect(readdirSync(files, { recursive: true }).length).toBeGreaterThan(written - 20)
  }
  expect(existsSync(files)).toBe(false)
})

it('names the remedy where classic-level is not installed', async () => {
  const cluster = await processCluster({ ids: ['a'], consensus: 'raft' })
  onTestFinished(() => cluster.remove())
  const [built, copy] = [join(CLI, '../..'), join(cluster.data, 'installed')]
  mkdirSync(join(copy, 'node_modules'), { recursive: true })
  for (const name of ['dist', 'package.json'])
    cpSync(join(built, name), join(copy, name), { recursive: true })
  for (const name of ['commander', 'ws', 'yaml'])
    symlinkSync(join(built, 'node_modules', name), join(copy, 'node_modules', name))
  const args = [join(copy, 'dist/cli.js'), 'serve', '--data', cluster.data, '--state', 'disk']
  const { status, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    timeout: patient.timeoutMs,
  })
  expect(stderr).toContain('npm install classic-level')
  expect(status).toBeGreaterThan(0)
  expect(readdirSync(cluster.data)).toEqual(['installed'])
})
