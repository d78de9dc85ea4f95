// Starts, calls and kills the host processes, which all run on this machine.
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { QuorateError } from '@quorate/core'
import { members, type Setup } from './compose.ts'
import type { Api } from './host.ts'

type Reply = { callId: string; result?: unknown; error?: string }
export type HostStatus = Awaited<ReturnType<typeof status>>

const hosts = new Map<string, ChildProcess>()
/** The hosts that take requests, with the longest-running host first. */
export const addresses = new Map<string, string>()
export const untilReady = () => Promise.all(members.map((id) => call(id, 'ready')))

export async function call<K extends keyof Api>(id: string, name: K, ...args: Parameters<Api[K]>) {
  const host = hosts.get(id)
  if (!host) throw new QuorateError('UNAVAILABLE', `host ${id} is down; restart it`)
  const callId = crypto.randomUUID()
  const lost = () => host.emit(callId, { error: `host ${id} stopped; the outcome is unknown` })
  const watchdog = setTimeout(() => host.kill('SIGKILL'), 30_000)
  host.on('exit', lost).send([callId, name, args], (failure) => failure && lost())
  const { result, error } = await new Promise<Reply>((resolve) => host.once(callId, resolve))
  host.off('exit', lost)
  clearTimeout(watchdog)
  if (error !== undefined) throw new Error(error)
  return result as Awaited<ReturnType<Api[K]>>
}

export async function start(setup: Setup): Promise<void> {
  const { id } = setup
  if (addresses.has(id)) return
  await kill(id) // if it has failed to close
  // Detached, so that Ctrl-C reaches only the parent.
  const host = fork(new URL('host.js', import.meta.url), { detached: true }).setMaxListeners(0)
  hosts.set(id, host)
  host.on('message', (reply: Reply) => host.emit(reply.callId, reply))
  host.on('exit', () => [hosts, addresses].forEach((map) => map.delete(id)))
  try {
    addresses.set(id, await call(id, 'open', setup))
    for (const [peer, address] of addresses) {
      await call(id, 'setPeer', peer, address)
      await call(peer, 'setPeer', id, addresses.get(id))
    }
  } catch (error) {
    await kill(id)
    throw error
  }
}

export async function kill(id: string): Promise<void> {
  const host = hosts.get(id)
  if (host?.kill('SIGKILL')) await once(host, 'exit')
}

/** Lets a host finish its requests and hand over the shards that it leads. */
export async function stop(id: string): Promise<void> {
  addresses.delete(id)
  await call(id, 'close').then(() => kill(id))
}

export async function status(id: string) {
  const host = addresses.has(id) && (await call(id, 'status').catch(() => undefined))
  if (!host) return { id, state: 'down', replicas: [] } as const
  return { id, state: host.canVote ? 'up' : 'joining', replicas: host.replicas } as const
}
