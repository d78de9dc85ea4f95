// A process of `quorate serve` between SIGTERM and the end of its shutdown delay.
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runCommand } from '../support/processes.ts'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

const SMALL = ['--shards', '1', '--peer-port', '0', '--storage', 'memory', '--log', 'info']
const PATIENCE = { timeout: 30_000 }
let hosts: ServedHosts

beforeAll(async () => {
  hosts = await servedHosts()
})
afterAll(() => hosts.remove())

it('fails /readyz and serves new HTTP and WebSocket clients during the delay', async () => {
  const { pid, dashboard, clientAddress } = await hosts.serve(
    ...SMALL,
    '--shutdown-delay',
    '600000',
  )
  const statusOf = async (path: string): Promise<number> => (await fetch(dashboard + path)).status
  await expect.poll(() => statusOf('/readyz?joined'), PATIENCE).toBe(200)
  process.kill(pid, 'SIGTERM')
  await expect.poll(() => statusOf('/readyz'), PATIENCE).toBe(503)
  expect([await statusOf('/readyz?joined'), await statusOf('/livez')]).toEqual([503, 200])
  const put = await fetch(`${dashboard}/v1/kv/k`, { method: 'PUT', body: 'v' })
  expect([put.status, put.headers.get('connection')]).toEqual([200, 'close'])
  expect(await runCommand('get', 'k', '--connect', clientAddress)).toMatchObject({
    code: 0,
    out: 'v',
  })
})

it('stops after the delay', async () => {
  const host = await hosts.serve(
    ...SMALL,
    '--data',
    `${hosts.directory}/other`,
    '--shutdown-delay',
    '200',
  )
  await host.stop()
  expect(host.log()).toContain('"delayMs":200')
})
