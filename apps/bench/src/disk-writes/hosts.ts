// Three hosts of a store, in memory or on disk, each a process that runs the suite's own bundle.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { openStore } from 'quorate'

export const members: readonly string[] = ['a', 'b', 'c']
const SHARDS = 16
const PEER_PORT = 25_200
const CLIENT_PORT = 25_210
/** What a host on disk may allocate. */
const MEMORY_BYTES_MAX = 1_000_000_000
/** Whether the system can enforce that. */
const isLimited: boolean = spawnSync('prlimit', ['--version']).status === 0

const address = (port: number): string => `ws://127.0.0.1:${port}`
export const addresses: readonly string[] = members.map((_, at) => address(CLIENT_PORT + at))

/** How a host is started. */
export interface HostSetup {
  readonly id: string
  readonly directory: string
  readonly state: 'memory' | 'disk'
  readonly cacheBytes?: number | undefined
}

/** Runs a host. It answers each message with its peak memory in MB, once all its replicas are up to date voters. */
export async function runHost({ id, directory, state, cacheBytes }: HostSetup): Promise<void> {
  let peakBytes = 0
  setInterval(() => (peakBytes = Math.max(peakBytes, allocatedBytes())), 100)
  const place = members.indexOf(id)
  const peers = members.map((peer, at) => [peer, address(PEER_PORT + at)] as const)
  const { host } = await openStore({
    id,
    data: directory,
    peers: Object.fromEntries(peers),
    clients: CLIENT_PORT + place,
    shards: SHARDS,
    state,
    kv: { databaseCacheBytes: cacheBytes },
  })
  host.on('replicaFailed', ({ error }) => {
    console.error(error)
    process.exit(1)
  })
  process.on('disconnect', () => process.exit())
  process.send?.(0)
  for (;;) {
    await once(process, 'message')
    for (;;) {
      const reads = await Promise.allSettled(
        host.replicas().map((one) => one.readBarrier('quorum')),
      )
      // The shards and their map.
      const hasRead = reads.filter(({ status }) => status === 'fulfilled').length > SHARDS
      if (hasRead && host.health().status === 'ok') break
      await setTimeout(50)
    }
    process.send?.(Math.round(Math.max(peakBytes, allocatedBytes()) / 1e6))
  }
}

/** Resident memory without mapped files, which the system takes back when it needs the room. */
function allocatedBytes(): number {
  if (process.platform !== 'linux') return process.memoryUsage.rss()
  return Number(/RssAnon:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) * 1_024
}

/** A running host. */
export interface HostProcess {
  /** Waits until it is up to date; resolves with its peak memory in MB. */
  caughtUp(): Promise<number>
  kill(): Promise<void>
}

export async function startHost(setup: HostSetup): Promise<HostProcess> {
  const node = [process.execPath, process.argv[1] as string, 'host', JSON.stringify(setup)]
  const limit = setup.state === 'disk' && isLimited ? ['prlimit', `--data=${MEMORY_BYTES_MAX}`] : []
  const [program = '', ...args] = [...limit, ...node]
  const child = spawn(program, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
  let isKilled = false
  const exited = once(child, 'exit').then(([code, signal]) => {
    if (!isKilled) throw new Error(`host ${setup.id} has ended with ${code ?? signal}`)
  })
  const answer = async (): Promise<number> => (await once(child, 'message'))[0] as number
  await answer()
  return {
    caughtUp() {
      child.send(0)
      return answer()
    },
    async kill() {
      isKilled = true
      child.kill('SIGKILL')
      await exited
    },
  }
}
