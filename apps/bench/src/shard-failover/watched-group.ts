// Kills the leader of an idle `replicate` group, and times `watchLeader` with and without `provisional`.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSockets } from '@quorate/transport-ws'
import { quorateHosts } from '../durable-puts/quorate.ts'
import { CALL, Processes, forkHost, nowMs, peersOf } from './processes.ts'
import type { HostSettings, Setup, Times } from './processes.ts'

/** Without a watcher, the group would hibernate after 10 s. */
const IDLE_MS = 13_000

type Watcher = 'watchLeader' | 'provisional'

export async function runElectionHost(settings: HostSettings): Promise<void> {
  const { at, consensus, directory, port } = settings
  const id = quorateHosts[at]!
  const transport = webSockets({ listen: port + 10 + at, peers: peersOf(settings) })
  const host = await createHost({ id, transport, storage: fsStorage(join(directory, id)) })
  const group = await replicate(host, {
    group: 'election',
    consensus: consensus === 'paxos' ? paxos() : raft(),
    voters: quorateHosts,
    initial: { token: 0 },
    commands: { nextToken: (state) => ++state.token },
  })
  process.send!('up')
  const watch = async (name: Watcher): Promise<void> => {
    const provisional = name === 'provisional'
    for await (const { isLeader } of group.watchLeader({ provisional })) {
      if (!isLeader) continue
      // A provisional leader can begin its work only with a fencing token.
      if (provisional) await group.with(CALL).nextToken()
      process.send!({ name, atMs: nowMs() })
    }
  }
  await Promise.all([watch('watchLeader'), watch('provisional')])
}

export class WatchedGroup {
  readonly hosts: Processes
  /** The host that each kind of watcher has last reported as the leader, and when. */
  readonly #leaders = new Map<Watcher, { readonly at: number; readonly atMs: number }>()

  constructor(setup: Setup) {
    this.hosts = new Processes((at) =>
      forkHost({ ...setup, kind: 'election', at }).on(
        'message',
        (message: 'up' | { name: Watcher; atMs: number }) => {
          if (message !== 'up') this.#leaders.set(message.name, { at, atMs: message.atMs })
        },
      ),
    )
  }

  async failOver(): Promise<Times> {
    await this.hosts.rest(IDLE_MS)
    await this.#reported()
    const { at } = this.#leaders.get('watchLeader')!
    this.#leaders.clear()
    const killedMs = this.hosts.signal(at, 'SIGKILL')
    await this.#reported()
    const times = [...this.#leaders].map(([name, { atMs }]) => [name, atMs - killedMs] as const)
    await this.hosts.restart(at)
    return Object.fromEntries(times)
  }

  async #reported(): Promise<void> {
    for (const endMs = nowMs() + CALL.timeoutMs; this.#leaders.size < 2; await sleep(20))
      if (nowMs() > endMs) throw new Error('watchLeader has reported no leader')
  }
}
