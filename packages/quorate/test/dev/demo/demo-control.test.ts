// Faults for the hosts of a demo: each reaches the process that it is meant for, and no other. Small programs stand
// in for the hosts.
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Command } from 'commander'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { askDemo, serveDemo } from '../../../src/dev/demo/demo-control.ts'
import type { ClusterOptions } from '../../../src/config/host-options.ts'
import type { LocalCluster } from '../../../src/dev/supervisor/local-cluster.ts'
import { planHosts, startLocalCluster } from '../../../src/dev/supervisor/local-cluster.ts'
import { withCluster } from '../../../src/cli/host/node.ts'
import { needsPosix } from '../../platform.ts'

const HOST = `
  import { writeFileSync } from 'node:fs'
  const id = process.argv[process.argv.indexOf('--id') + 1]
  writeFileSync(new URL(id + '.pid', import.meta.url), String(process.pid))
  process.on('SIGTERM', () => process.exit(0))
  process.on('disconnect', () => process.exit(0))
  process.send({ clientAddress: '', dashboard: '' })
`
let data: string
let cluster: LocalCluster
let control: Awaited<ReturnType<typeof serveDemo>>
const reports: string[] = []

beforeAll(async () => {
  data = await mkdtemp(join(tmpdir(), 'quorate-control-'))
  await writeFile(join(data, 'host.mjs'), HOST)
  // What a demo that was killed has left.
  await writeFile(join(data, 'demo.sock'), '')
  const options = withCluster(new Command()).parse([], { from: 'user' }).opts<ClusterOptions>()
  const report = (line: string): void => void reports.push(line)
  cluster = await startLocalCluster(
    join(data, 'host.mjs'),
    planHosts(2, 1),
    options,
    report,
    600_000,
  )
  control = await serveDemo(data, cluster)
})
afterAll(async () => {
  await cluster.stop()
  await rm(data, { recursive: true, force: true })
})

const pidOf = async (id: string): Promise<number> =>
  Number(await readFile(join(data, `${id}.pid`), 'utf8'))
const stateOf = async (pid: number): Promise<string> =>
  (await promisify(execFile)('ps', ['-o', 'stat=', '-p', String(pid)])).stdout.slice(0, 1)

it('pauses a host and lets it go on', async ({ skip }) => {
  needsPosix(skip, 'SIGSTOP')
  const [a, b] = [await pidOf('a'), await pidOf('b')]
  await askDemo(data, 'pause', 'b')
  while ((await stateOf(b)) !== 'T');
  expect(await stateOf(a)).not.toBe('T')
  await askDemo(data, 'resume', 'b')
  while ((await stateOf(b)) === 'T');
})

it('restarts a host at once, a paused one too, and leaves the others alone', async ({ skip }) => {
  needsPosix(skip, 'SIGSTOP')
  const [a, b] = [await pidOf('a'), await pidOf('b')]
  await askDemo(data, 'pause', 'b')
  await askDemo(data, 'restart', 'b')
  expect(await pidOf('b')).not.toBe(b)
  expect(() => process.kill(b, 0)).toThrow(/ESRCH/)
  expect(await pidOf('a')).toBe(a)
  expect(reports).toEqual([])
})

it('kills a host once: until it runs again there is nothing to signal', async () => {
  const a = await pidOf('a')
  await askDemo(data, 'kill', 'a')
  expect(() => process.kill(a, 0)).toThrow(/ESRCH/)
  expect(reports).toEqual(['host a ended (SIGKILL); it is started again in 600 s'])
  await expect(askDemo(data, 'kill', 'a')).rejects.toMatchObject({ code: 'CONFLICT' })
  await askDemo(data, 'restart', 'a')
  expect(await pidOf('a')).not.toBe(a)
})

it('knows only hosts that the demo has started', async () => {
  await expect(askDemo(data, 'kill', 'c')).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: 'the demo has not started host c, but a, b',
  })
  await control.close()
  await expect(askDemo(data, 'kill', 'a')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
})
