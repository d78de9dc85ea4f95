// The code of the guide "When a majority is lost for good", run as a reader would run it: two of three
// disks are gone, and the third is made the group again. "Run a cluster" uses it after the cut of a log too.
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it, vi } from 'vitest'
import type { HostStorage, Replica, StateMachine } from '@quorate/core'
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import type { Host } from '@quorate/runtime'
import { createHost, offlineGroups, switchable } from '@quorate/runtime'
import { crashFs } from '@quorate/sim'
import { fsStorage } from '@quorate/storage-fs'
import { fsStorageOn } from '@quorate/storage-fs/platform'
import { memoryDisk, memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { repairStoreOn } from '../../../../packages/storage-fs/src/repair/cut.ts'
import { dumpStoreOn } from '../../../../packages/storage-fs/src/repair/inspect.ts'
import { salvageStoreOn } from '../../../../packages/storage-fs/src/repair/salvage.ts'
import { ManualHosts } from '../support/manual-hosts.ts'

interface Guide {
  opened(storage: HostStorage, cluster: string, host: string): Promise<HostStorage>
  recover(left: ReadonlyMap<string, HostStorage>, group: string, dryRun: boolean): Promise<string>
}

const guide = new URL('../../../../docs/extend/recover-a-group.md', import.meta.url)
const module = fileURLToPath(new URL('./.lost-majority.ts', import.meta.url))
const voters = ['a', 'b', 'c']

afterAll(() => rm(module, { force: true }))

/** Remembers the last command. */
function last(): StateMachine {
  let bytes = new Uint8Array(0)
  return {
    apply: (commands) => commands.map(({ payload }) => (bytes = payload.slice())),
    query: () => bytes,
    snapshot: () => [bytes],
    async restore(chunks) {
      for await (const chunk of chunks) bytes = chunk.slice()
    },
  }
}

async function load(): Promise<Guide> {
  const [, code = ''] = /^```ts\n([\s\S]*?)^```$/m.exec(await readFile(guide, 'utf8')) ?? []
  await writeFile(module, code)
  return (await import(/* @vite-ignore */ module)) as Guide
}

it('makes what is left of a group the group again', async () => {
  const { opened, recover } = await load()
  const root = await mkdtemp(join(tmpdir(), 'quorate-lost-'))
  const network = memoryNetwork()
  const start = async (id: string): Promise<{ readonly host: Host; readonly replica: Replica }> => {
    const storage = fsStorage(join(root, id))
    const host = await createHost({ id, cluster: 'test', transport: network.transport(), storage })
    const stateMachine = last()
    const consensus = raft({ electionTimeoutMs: 200, heartbeatIntervalMs: 20 })
    const options = { group: 'g', consensus, stateMachine, members: { voters } }
    return { host, replica: await host.createReplica(options) }
  }
  // Another member may lead by the time of an attempt.
  const proposed = (replica: Replica, text: string): Promise<void> =>
    vi.waitFor(async () => void (await replica.propose(encodeUtf8(text), { forward: true })), {
      timeout: 300_000,
    })
  const logged = vi.spyOn(console, 'log').mockImplementation(() => {})
  try {
    const members = await Promise.all(voters.map(start))
    await vi.waitFor(
      () => {
        const leaders = members.filter(({ replica }) => replica.consensus().role === 'leader')
        expect(leaders).toHaveLength(1)
      },
      { timeout: 300_000 },
    )
    const leader = members.find(({ replica }) => replica.consensus().role === 'leader')
    await proposed(leader?.replica as Replica, 'x')
    const lastIndex = leader?.replica.consensus().commitIndex as number
    await Promise.all(members.map(({ host }) => host.close()))
    for (const id of ['b', 'c']) await rm(join(root, id), { recursive: true })

    for (const dryRun of [true, false]) {
      const storage = await opened(fsStorage(join(root, 'a')), 'test', 'a')
      expect(await recover(new Map([['a', storage]]), 'g', dryRun)).toBe('a')
      await storage.close()
      expect(logged.mock.lastCall?.[0]).toMatchObject({ survivor: 'a' })
    }
    const { host, replica } = await start('a')
    await vi.waitFor(() => expect(replica.consensus().role).toBe('leader'), { timeout: 300_000 })
    await proposed(replica, 'y')
    expect(replica.consensus().membership.voters).toEqual(['a'])
    expect(replica.consensus().commitIndex).toBeGreaterThan(lastIndex)
    await host.close()
  } finally {
    logged.mockRestore()
    await rm(root, { recursive: true, force: true })
  }
})

it.each([[['paxos']], [['paxos', 'raft']]])(
  'recovers a group from two survivors after changes to %j',
  async (changes) => {
    const { opened, recover } = await load()
    const five = [...voters, 'd', 'e']
    const world = new ManualHosts(switchable(raft(), paxos()))
    const disks = Object.fromEntries(five.map((id) => [id, memoryDisk()]))
    const storageOf = (id: string): HostStorage => memoryStorage({ disk: disks[id] })
    const start = async (ids: readonly string[]): Promise<void> => {
      for (const id of ids) {
        world.options = { storage: storageOf(id) }
        await world.start([id], five)
      }
    }
    await start(five)
    await world.run(world.counters['a']!.add(1))
    for (const name of changes) await world.run(world.counters['a']!.changeConsensus!(name))
    await world.run(world.counters['a']!.add(1))
    await world.clock.advance(1_000)
    await world.stop(five)

    const left = new Map<string, HostStorage>()
    for (const id of ['a', 'b']) left.set(id, await opened(storageOf(id), 'quorate', id))
    await expect(offlineGroups('a', left.get('a')!, raft()).inspect('g')).rejects.toThrow(
      'switchable',
    )
    using _logged = vi.spyOn(console, 'log').mockImplementation(() => {})
    expect(await recover(left, 'g', false)).toBe('a')
    for (const storage of left.values()) await storage.close()
    await start(['a', 'b'])
    await world.run(world.counters['a']!.addMember('b', 'at:b'))
    expect(await world.run(world.counters['b']!.add(1))).toBe(3)
  },
)

describe('a shard that was moved to a host, whose log is cut within its catching up', () => {
  const patient = { timeoutMs: 15_000 }
  const consensus = raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 30 })
  const snapshots = { everyEntries: 20, keepEntries: 0 }
  const sizes = { segmentBytes: 262_144, ringBytes: 65_536, lowWaterBytes: 0, ballastBytes: 0 }

  async function write(replica: Replica, count: number): Promise<void> {
    await replica.readBarrier('quorum', patient)
    for (let at = 0; at < count; at++) await replica.propose(encodeUtf8('x'), patient)
  }

  /** Moves a shard from b to a, which takes further writes, and cuts the log of a at its first entry. */
  async function movedAndCut(writesAfter: number) {
    const network = memoryNetwork()
    const disks = { a: crashFs(), b: crashFs() }
    const storageOf = (id: 'a' | 'b'): HostStorage => {
      const platform = { fs: disks[id], pace: async () => {}, newStore: () => new Uint8Array(16) }
      return fsStorageOn(platform, '/data', sizes)
    }
    const start = (id: 'a' | 'b'): Promise<Host> => {
      const parts = { transport: network.transport(), storage: storageOf(id) }
      return createHost({ id, cluster: 'test', drainTimeoutMs: 0, bootstrap: false, ...parts })
    }
    const shard = () => ({ group: 'g', consensus, snapshots, stateMachine: last() })
    {
      await using b = await start('b')
      await using a = await start('a')
      const from = await b.createReplica({ ...shard(), members: { voters: ['b'] }, isNew: true })
      await write(from, 30)
      const to = await a.createReplica(shard())
      await from.changeMembership({ voters: ['a'] }, patient)
      await write(to, writesAfter)
    }
    const entries: number[] = []
    dumpStoreOn(disks.a, '/data', ({ type, position }) => {
      if (type === 'entry') entries.push(position)
    })
    repairStoreOn(disks.a, '/data', entries[0] as number)
    const force = async (): Promise<string> => {
      const { opened, recover } = await load()
      using _logged = vi.spyOn(console, 'log').mockImplementation(() => {})
      await using storage = await opened(storageOf('a'), 'test', 'a')
      return await recover(new Map([['a', storage]]), 'g', false)
    }
    return { fs: disks.a, start, shard, force }
  }

  it('is made the whole group where a later snapshot names it as the voter', async () => {
    const { fs, start, shard, force } = await movedAndCut(90)
    await expect(start('a')).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    salvageStoreOn(fs, '/data', { dryRun: false, segmentBytes: sizes.segmentBytes })
    expect(await force()).toBe('a')
    await using host = await start('a')
    const options = shard()
    const replica = await host.createReplica(options)
    await replica.readBarrier('quorum', patient)
    expect(decodeUtf8((await options.stateMachine.query?.(new Uint8Array(0))) as Uint8Array)).toBe(
      'x',
    )
    await write(replica, 1)
  })

  it('is refused where nothing that is left names it as a voter', async () => {
    const { force } = await movedAndCut(0)
    await expect(force()).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining('no voter that keeps state'),
    })
  })
})
