// Starts, calls and kills the host processes, which all run on this machine.
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { QuorateError } from '@quorate/core'
import type { Api } from './host.ts'
import type { Setup } from './setup.ts'

type Reply = { callId: string; result?: unknown; error?: { code?: string; message: string } }
export type Result<K extends keyof Api> = Awaited<ReturnType<Api[K]>>

/** Longer than every timeout of a host's calls. A host that is silent for so long is killed. */
const WATCHDOG_MS = 120_000

const processes = new Map<string, ChildProcess>()
/** The hosts that take requests. */
export const addresses = new Map<string, string>()

let onRefused: (reply: Reply) => void
/** Resolves with the reason once a host has refused its stored data. */
export const refusal = new Promise<string>((resolve) => {
  onRefused = ({ result }) => resolve(String(result))
})

export async function call<K extends keyof Api>(
  id: string,
  name: K,
  ...args: Parameters<Api[K]>
): Promise<Result<K>> {
  const host = processes.get(id)
  if (!host) throw new QuorateError('UNAVAILABLE', `host ${id} is down; restart it`)
  const callId = crypto.randomUUID()
  const stopped = { message: `host ${id} has stopped` }
  const lost = (): boolean => host.emit(callId, { error: stopped })
  const watchdog = setTimeout(() => host.kill('SIGKILL'), WATCHDOG_MS)
  host.on('exit', lost).send([callId, name, args], (failure) => failure && host.kill('SIGKILL'))
  const { result, error } = await new Promise<Reply>((resolve) => host.once(callId, resolve))
  host.off('exit', lost)
  clearTimeout(watchdog)
  if (error) throw Object.assign(new Error(error.message), { code: error.code })
  return result as Result<K>
}

/**
 * Calls the longest-running host, and another one if that host stops meanwhile.
 * A command must have an idempotency key, so that it takes effect once.
 */
export async function callAny<K extends keyof Api>(
  name: K,
  ...args: Parameters<Api[K]>
): Promise<Result<K>> {
  for (;;) {
    const id = [...processes.keys()].find((each) => addresses.has(each))
    if (id === undefined) throw new QuorateError('UNAVAILABLE', 'all hosts are down; restart them')
    try {
      return await call(id, name, ...args)
    } catch (error) {
      if (addresses.has(id)) throw error
    }
  }
}

/** Starts a host on a free port, and gives its address to the running hosts. */
export async function start(setup: Omit<Setup, 'listen' | 'peers'>): Promise<void> {
  const { id } = setup
  await kill(id) // if it has failed to close
  // Detached, so that Ctrl-C reaches only the parent.
  const host = fork(new URL('host.js', import.meta.url), { detached: true }).setMaxListeners(0)
  processes.set(id, host)
  host.on('message', (reply: Reply) => host.emit(reply.callId, reply))
  host.on('refused', onRefused)
  host.on('exit', () => [processes, addresses].forEach((map) => map.delete(id)))
  try {
    const address = await call(id, 'open', { ...setup, listen: 0, peers: {} })
    const peers = [...addresses]
    addresses.set(id, address)
    for (const [peer, peerAddress] of peers) {
      await call(id, 'setPeer', peer, peerAddress)
      await call(peer, 'setPeer', id, address).catch(() => {}) // the peer may have been killed
    }
  } catch (error) {
    await kill(id)
    throw error
  }
}

export async function kill(id: string): Promise<void> {
  const host = processes.get(id)
  addresses.delete(id)
  if (host?.kill('SIGKILL')) await once(host, 'exit')
}

/** Lets a host finish its requests and hand over the shards that it leads. */
export async function stop(id: string): Promise<void> {
  if (addresses.delete(id)) await call(id, 'close').catch(() => {}) // it may be killed meanwhile
  await kill(id)
}
