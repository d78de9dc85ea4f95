// Starts, kills and restarts three host processes that run one choice of parts.
import { randomUUID } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { QuorateError } from '@quorate/core'
import { members, type Choice } from './compose.ts'
import type { HostApi } from './host.ts'
import type { Link } from './links.ts'
import { startChild, type Child } from './process.ts'

type Host = Child<HostApi> & { id: string; address?: string }

export interface HostStatus {
  id: string
  state: 'up' | 'joining' | 'down'
  leads: number[]
}

/** Reopens the cluster in `directory`, or creates a new cluster there if `links` are given. */
export async function openCluster(choice: Choice, directory: string, links?: Link[]) {
  const secret = randomUUID()
  let hosts: Host[] = []
  const running = (): Host[] => hosts.filter((host) => host.address && host.isAlive())

  /** Any host can take a request. This returns the longest-running host. */
  function anyHost(): Host {
    const [host] = running()
    if (!host) throw new QuorateError('UNAVAILABLE', 'all hosts are down; restart at least two')
    return host
  }

  async function start(id: string, { isNew = false } = {}): Promise<void> {
    hosts = hosts.filter((host) => host.isAlive())
    if (hosts.some((host) => host.id === id)) return
    const host: Host = { id, ...startChild(new URL('host.js', import.meta.url)) }
    hosts.push(host)
    const path = join(directory, id)
    const rejoin = !isNew && !existsSync(path) // memory storage, or a lost disk
    try {
      host.address = await host.call('open', choice, { id, path, secret, rejoin })
      for (const peer of running()) {
        await peer.call('setPeer', id, host.address)
        await host.call('setPeer', peer.id, peer.address!)
      }
    } catch (error) {
      await host.kill()
      throw error
    }
  }

  async function status(id: string): Promise<HostStatus> {
    const host = running().find((each) => each.id === id)
    const shards = await host?.call('status').catch(() => undefined)
    if (!shards) return { id, state: 'down', leads: [] }
    const leads = shards.flatMap(({ role }, shard) => (role === 'leader' ? [shard] : []))
    return { id, state: shards.some(({ isJoining }) => isJoining) ? 'joining' : 'up', leads }
  }

  async function kill(id: string): Promise<void> {
    const others = running().filter((host) => host.id !== id)
    const states = await Promise.all(others.map((host) => status(host.id)))
    const intact = others.filter((host, at) => host.isAlive() && states[at]?.state === 'up')
    if (choice.storage === 'memory' && intact.length <= members.length / 2)
      throw new QuorateError('CONFLICT', 'in memory, this loses data unless the other hosts are up')
    await hosts.find((host) => host.id === id)?.kill()
  }

  const stop = (): Promise<unknown> => Promise.all(hosts.map((host) => host.kill()))

  try {
    if (links) rmSync(directory, { recursive: true, force: true })
    await Promise.all(members.map((id) => start(id, { isNew: links !== undefined })))
    for (let at = 0; links && at < links.length; at += 100)
      await Promise.all(links.slice(at, at + 100).map((link) => anyHost().call('add', link)))
  } catch (error) {
    await stop()
    throw error
  }
  return { choice, directory, anyHost, start, status, kill, stop }
}

export type Cluster = Awaited<ReturnType<typeof openCluster>>
