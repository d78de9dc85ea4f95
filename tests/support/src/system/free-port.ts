// Ports for the hosts of tests. Each worker has its own range: the port of a killed host is free until its restart,
// and another worker must not take it meanwhile.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { availableParallelism } from 'node:os'

/** As many as `vitest.config.ts` has workers for tests on the real clock. */
const RANGES = Math.min(availableParallelism() + 3, 35)
/** Below the ephemeral ports. `TEST_PORTS=FIRST-LAST` keeps concurrent test runs apart. */
const [LOW = 10_000, HIGH = 32_000] = process.env['TEST_PORTS']?.split('-').map(Number) ?? []
const SIZE = Math.floor((HIGH - LOW) / RANGES)
const FIRST = LOW + (Number(process.env['VITEST_POOL_ID'] ?? 0) % RANGES) * SIZE

/** Test runs at the same time begin at different ports. */
let nextPort = FIRST + ((process.pid * 131) % SIZE)

/** The only port of the range that `fetch` and browsers refuse. */
const BLOCKED_PORT = 10_080

async function isFree(port: number): Promise<boolean> {
  if (port === BLOCKED_PORT) return false
  const server = createServer()
  server.listen(port, '127.0.0.1')
  const free = await once(server, 'listening').then(
    () => true,
    () => false,
  )
  await new Promise((resolve) => server.close(resolve))
  return free
}

/** A free port, such that the ports at the offsets `above` are free too. */
export async function freePort(above: readonly number[] = []): Promise<number> {
  const width = Math.max(0, ...above) + 1
  for (;;) {
    if (nextPort + width > FIRST + SIZE) nextPort = FIRST
    const port = nextPort
    nextPort += width
    const all = await Promise.all([0, ...above].map((more) => isFree(port + more)))
    if (all.every(Boolean)) return port
  }
}

/** `count` free ports. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports: number[] = []
  while (ports.length < count) ports.push(await freePort())
  return ports
}
