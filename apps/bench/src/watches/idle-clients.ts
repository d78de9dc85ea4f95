// The idle CPU of a host whose clients each have one watch, beside a host with as many clients and no watches.
import type { ChildProcess } from 'node:child_process'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { KvClient } from '@quorate/kv'
import { connect } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { stopChildren } from '../durable-puts/etcd.ts'
import { round } from '../record.ts'
import { cpuPercent } from './cpu.ts'

const CONNECTING_MAX = 50

interface Setup {
  readonly directory: string
  readonly port: number
  readonly clients: number
  readonly settleSeconds: number
  /** Use a multiple of 8, the interval at which a client without watches pings. */
  readonly seconds: number
}

/** Starts a single host, which prints its address once it is up. */
function serve({ directory, clients }: Setup, port: number): ChildProcess {
  const cli = fileURLToPath(new URL('bin/quorate.mjs', import.meta.resolve('quorate/package.json')))
  const flags = [
    '--id=a',
    `--data=${join(directory, String(port))}`,
    `--client-port=${port}`,
    `--peer-port=${port + 10}`,
    `--connections-per-address=${2 * clients}`,
  ]
  return spawn(process.execPath, [cli, 'serve', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] })
}

/** Measures both hosts during the same seconds. */
export async function idleClients(setup: Setup): Promise<Record<string, number>> {
  const ports = [setup.port, setup.port + 1]
  const hosts = ports.map((port) => serve(setup, port))
  const clients: KvClient[] = []
  try {
    await Promise.all(hosts.map((host) => once(host.stdout!, 'data')))
    for (const port of ports) {
      const addresses = [`ws://127.0.0.1:${port}/client`]
      const open = (): Promise<KvClient> => connect({ addresses, dialer: webSocketDialer() })
      for (let left = setup.clients; left > 0; left -= CONNECTING_MAX) {
        const length = Math.min(left, CONNECTING_MAX)
        clients.push(...(await Promise.all(Array.from({ length }, open))))
      }
    }
    const watchers = clients.slice(setup.clients)
    const events: Promise<unknown>[] = []
    for (const [at, client] of watchers.entries()) {
      const watch = client.watch({ prefix: `config/${at}/` })
      events.push(watch[Symbol.asyncIterator]().next())
      await watch.ready
    }
    await sleep(setup.settleSeconds * 1_000)
    const pids = hosts.map(({ pid }) => pid!)
    const [withoutPercent = 0, watchingPercent = 0] = await cpuPercent(pids, setup.seconds)
    // Shows that every watch was alive during the idle time.
    await Promise.all([...events, ...watchers.map((kv, at) => kv.put(`config/${at}/k`, ''))])
    const ratio = round(watchingPercent / withoutPercent)
    return { clients: setup.clients, withoutPercent, watchingPercent, ratio }
  } finally {
    await Promise.all(clients.map((client) => client.close()))
    await stopChildren(hosts)
  }
}
