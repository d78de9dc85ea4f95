// The peak resident memory of a host with a small heap under a burst of large puts. Each row starts a new host.
//
//   bench large-puts [--protocols http,gzip,websocket,redis] [--redis-port 21500] [--baseline DIRECTORY]
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import type * as Quorate from 'quorate'
import { record, round } from './record.ts'
import { peakResidentMiB } from './peak-memory.ts'

const { values } = parseArgs({
  options: {
    protocols: { type: 'string', default: 'http,gzip,websocket,redis' },
    'redis-port': { type: 'string', default: '21500' },
    baseline: { type: 'string' },
    host: { type: 'string' },
  },
})
const PUTS = 400
/** Half of the default quota. */
const KEYS = 40
const HEAP_MIB = 256
const WEBSOCKET_CLIENTS = 100
const TIMEOUT_MS = 60_000
const REDIS_PORT = Number(values['redis-port'])
const value = Buffer.alloc(1_000_000, 'v')

interface Target {
  readonly checkout: string
  readonly clientAddress: string
  readonly httpAddress: string
}

interface Sender {
  /** Resolves with whether the put was acknowledged. */
  put(key: string, number: number): Promise<boolean>
  close?(): Promise<unknown>
}

async function load(checkout: string): Promise<typeof Quorate> {
  const entry = createRequire(resolve(checkout, 'packages/quorate/package.json')).resolve('quorate')
  return (await import(pathToFileURL(entry).href)) as typeof Quorate
}

function overHttp({ httpAddress }: Target, body: Buffer, headers: Record<string, string>): Sender {
  return {
    async put(key) {
      const url = new URL(`/v1/kv/${key}?timeoutMs=${TIMEOUT_MS}`, httpAddress)
      // A host may reset the connection after it has refused the body.
      const sent = request(url, { method: 'PUT', headers }).on('error', () => {})
      const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
      return response.resume().statusCode === 200
    },
  }
}

const senders: Record<string, (target: Target) => Sender | Promise<Sender>> = {
  http: (target) => overHttp(target, value, {}),
  gzip: (target) => overHttp(target, gzipSync(value), { 'content-encoding': 'gzip' }),
  async websocket({ checkout, clientAddress }) {
    const { connect } = await load(checkout)
    const clients = await Promise.all(
      Array.from({ length: WEBSOCKET_CLIENTS }, () => connect([clientAddress])),
    )
    return {
      async put(key, number) {
        await clients[number % clients.length]!.put(key, value, { timeoutMs: TIMEOUT_MS })
        return true
      },
      close: () => Promise.all(clients.map((client) => client.close())),
    }
  },
  redis: () => ({
    async put(key) {
      const socket = createConnection(REDIS_PORT, '127.0.0.1')
      socket.write(`*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${value.length}\r\n`)
      socket.write(value)
      socket.end('\r\n')
      return (await socket.toArray()).join('') === '+OK\r\n'
    },
  }),
}

async function serve(checkout: string): Promise<void> {
  const { openStore } = await load(checkout)
  const ports = { clients: 0, http: true, redis: { port: REDIS_PORT } }
  const { kv, clientAddress, httpAddress } = await openStore({ data: 'data', shards: 16, ...ports })
  await kv.put('ready', '')
  process.on('message', () => process.send?.(peakResidentMiB()))
  process.on('disconnect', () => process.exit())
  process.send?.({ checkout, clientAddress, httpAddress })
}

async function measure(checkout: string, protocol: string): Promise<Record<string, number>> {
  const open = senders[protocol]
  if (!open) throw new Error(`--protocols must be among ${Object.keys(senders).join(', ')}`)
  const cwd = await mkdtemp(join(tmpdir(), 'quorate-bench-'))
  const host = fork(import.meta.filename, [...process.argv.slice(2), '--host', resolve(checkout)], {
    cwd,
    execArgv: [`--max-old-space-size=${HEAP_MIB}`],
  })
  const exited = once(host, 'exit')
  const message = async (): Promise<unknown> => {
    const failed = exited.then(() => Promise.reject(new Error('the host has exited')))
    return (await Promise.race([once(host, 'message'), failed]))[0]
  }
  try {
    const sender = await open((await message()) as Target)
    const startMs = performance.now()
    const outcomes = await Promise.all(
      Array.from({ length: PUTS }, (_, at) => sender.put(`k${at % KEYS}`, at).catch(() => false)),
    )
    const seconds = round((performance.now() - startMs) / 1_000)
    await sender.close?.()
    host.send('peak')
    const peakMiB = (await message()) as number
    return { peakMiB, acknowledged: outcomes.filter(Boolean).length, seconds }
  } finally {
    host.kill('SIGKILL')
    await exited
    await rm(cwd, { recursive: true, force: true })
  }
}

if (values.host === undefined) {
  const builds = { current: join(import.meta.dirname, '../../..'), baseline: values.baseline }
  const rows = []
  for (const protocol of values.protocols.split(',')) {
    for (const [build, checkout] of Object.entries(builds))
      if (checkout) rows.push({ protocol, build, ...(await measure(checkout, protocol)) })
  }
  console.table(rows)
  record('large-puts', { puts: PUTS, valueBytes: value.length, heapMiB: HEAP_MIB, rows })
} else await serve(values.host)
