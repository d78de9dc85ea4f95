// Real sockets: the proxies between a live leader and its followers stop, so that the followers find it gone.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { isQuorateError, silentLogger } from '@quorate/core'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import { includingProvisional } from '@quorate/runtime/internal'
import { memoryStorage } from '@quorate/storage-memory'
import { webSockets } from '@quorate/transport-ws'
import { describe, expect, onTestFinished, test } from 'vitest'
import { counter, VOTERS } from '../support/manual-hosts.ts'
import type { Counter } from '../support/manual-hosts.ts'

/** Starts a proxy to a port. `stop` closes its connections, and refuses new ones. */
async function proxyTo(port: number): Promise<{ readonly url: string; stop(): void }> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    const target = connect(port, '127.0.0.1')
    for (const each of [socket, target]) sockets.push(each.on('error', () => each.destroy()))
    socket.pipe(target).pipe(socket)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const stop = (): void => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  onTestFinished(stop)
  return { url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`, stop }
}

interface Proxied {
  readonly leader: Counter
  readonly followers: readonly Counter[]
  /** Stops the proxies from and to the leader. */
  refuse(): void
}

async function proxiedGroup(consensus: ConsensusFactory): Promise<Proxied> {
  const transports = VOTERS.map(() => webSockets({ listen: 0 }))
  const hosts = await Promise.all(
    VOTERS.map((id, at) =>
      createHost({
        id,
        storage: memoryStorage(),
        transport: transports[at]!,
        logger: silentLogger,
        drainTimeoutMs: 0,
      }),
    ),
  )
  onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.close()))))
  const links: { readonly ends: readonly string[]; stop(): void }[] = []
  for (const [from, transport] of transports.entries()) {
    for (const [to, { port }] of transports.entries()) {
      if (from === to) continue
      const { url, stop } = await proxyTo(port as number)
      transport.setPeer(VOTERS[to]!, url)
      links.push({ ends: [VOTERS[from]!, VOTERS[to]!], stop })
    }
  }
  const groups = await Promise.all(
    hosts.map((host) => replicate(host, { group: 'g', consensus, voters: VOTERS, ...counter })),
  )
  for (const group of groups) await group.with({ timeoutMs: 60_000 }).add(0)
  const isJoining = (): boolean => groups.some(({ replica }) => replica.consensus().isJoining)
  await expect.poll(isJoining, { timeout: 60_000 }).toBe(false)
  // Each read sends a heartbeat round, from which followers learn that the leader holds no lease.
  for (const group of groups) await group.read(() => 0)
  const id = groups[0]!.replica.consensus().leader as string
  const leader = groups[VOTERS.indexOf(id)]!
  return {
    leader,
    followers: groups.filter((group) => group !== leader),
    refuse() {
      for (const { ends, stop } of links) if (ends.includes(id)) stop()
    },
  }
}

describe.each([
  { name: 'raft', algorithm: raft },
  { name: 'paxos', algorithm: paxos },
])('$name behind proxies that stop', { timeout: 120_000 }, ({ algorithm }) => {
  test.each([0, 3])(
    'a lease read at the old leader misses no write of its successor (earlier lease reads: %i)',
    async (reads) => {
      const { leader, followers, refuse } = await proxiedGroup(algorithm())
      const leaseRead = (timeoutMs: number): Promise<number> =>
        leader.read(({ total }) => total, { mode: 'lease', timeoutMs })
      for (let count = 0; count < reads; count++) await leaseRead(10_000)
      refuse()
      const written = await followers[0]!.with({ timeoutMs: 60_000 }).add(1)
      const read = await leaseRead(100).catch((error: unknown) => error)
      expect(isQuorateError(read) ? written : read).toBe(written)
    },
  )

  // A pause of this process delays the old leader's step-down. Its order is therefore tested in
  // simulated time, in watched-leader.long.test.ts and early-election.test.ts.
  test('the successor is provisional, and watchLeader reports it once it is established', async () => {
    const { followers, refuse } = await proxiedGroup(algorithm({ electionTimeoutMs: 3_000 }))
    const elected = followers.map(
      ({ replica }) =>
        new Promise<boolean | undefined>((resolve) => {
          replica.on(
            'leadership',
            includingProvisional(({ role }) => {
              if (role === 'leader') resolve(replica.consensus().isProvisional)
            }),
          )
        }),
    )
    const reported = followers.map(async (group) => {
      for await (const { isLeader } of group.watchLeader())
        if (isLeader) return group.replica.consensus()
      return undefined
    })
    refuse()
    expect(await Promise.race(elected)).toBe(true)
    const status = await Promise.race(reported)
    expect([status?.role, status?.isProvisional]).toEqual(['leader', undefined])
  })

  test('a provisional successor transfers its leadership only once it is established', async () => {
    const { followers, refuse } = await proxiedGroup(algorithm({ electionTimeoutMs: 2_000 }))
    const elected = followers.map(
      ({ replica }) =>
        new Promise<typeof replica>((resolve) => {
          replica.on(
            'leadership',
            includingProvisional(({ role }) => role === 'leader' && resolve(replica)),
          )
        }),
    )
    refuse()
    const successor = await Promise.race(elected)
    const target = followers.find(({ replica }) => replica !== successor)!.replica
    expect(successor.consensus().isProvisional).toBe(true)
    await successor.transferLeadership(target.id, { timeoutMs: 60_000 })
    expect(target.consensus().role).toBe('leader')
    expect(target.consensus().isProvisional).toBeUndefined()
  })
})
