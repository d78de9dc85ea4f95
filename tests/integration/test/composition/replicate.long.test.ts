// `replicate` on real cores: calls on any host through leader crashes, and restarts from a large snapshot on disk.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConsensusFactory } from '@quorate/core'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { createHost, replicate } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import { fsStorage } from '@quorate/storage-fs'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, expectTypeOf, onTestFinished, test } from 'vitest'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
const TIMING = { electionTimeoutMs: 150, heartbeatIntervalMs: 30 }

const openNotes = (host: Host, consensus: ConsensusFactory, voters: readonly string[]) =>
  replicate(host, {
    group: 'notes',
    consensus,
    voters,
    snapshots: { everyEntries: 25, keepEntries: 0 },
    initial: { notes: [] as string[] },
    commands: { add: (state, note: string) => state.notes.push(note) },
  })

test.each([raft(TIMING), paxos(TIMING)])(
  `$name applies each command once through leader crashes, seed ${seed}`,
  async (consensus) => {
    const hosts = ['a', 'b', 'c']
    const positions = new Map<string, number>()
    const finals = new Map<string, string[]>()
    let [calls, isWriting] = [0, true]
    const work = async (
      id: string,
      notes: Awaited<ReturnType<typeof openNotes>>,
    ): Promise<void> => {
      while (isWriting) {
        const note = `${++calls}`
        const length = await notes.add(note)
        positions.set(note, length - 1)
        expect(await notes.read((state) => state.notes[length - 1])).toBe(note)
      }
      finals.set(id, await notes.read((state) => state.notes))
    }
    const cluster = await simCluster({
      seed,
      hosts,
      promises:
        consensus.name === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : undefined,
      async program(host) {
        work(host.id, await openNotes(host, consensus, hosts)).catch((error: unknown) =>
          cluster.fail(error),
        )
      },
    })
    onTestFinished(() => cluster.close())
    const progress = (): Promise<void> => {
      const target = positions.size + 30
      return cluster.run(cluster.nowMs + 30_000, () => positions.size >= target)
    }
    for (let round = 0; round < 5; round++) {
      cluster.mend()
      await progress()
      cluster.crash(cluster.leaderOf('notes') ?? 'a', true)
      await progress()
    }
    isWriting = false
    cluster.mend()
    await cluster.run(cluster.nowMs + 30_000, () => finals.size === 3)
    await cluster.compareStates()
    expect([cluster.failure, finals.size]).toEqual([undefined, 3])
    const [all = []] = [...finals.values()].sort((a, b) => b.length - a.length)
    expect(positions.size).toBeGreaterThanOrEqual(300)
    expect(new Set(all).size).toBe(all.length)
    expect([...positions].filter(([note, at]) => all[at] !== note)).toEqual([])
  },
)

test('a snapshot of several storage chunks is restored, and a failing restore is STATE_MACHINE_FAILED', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-replicate-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const [group, consensus, voters] = ['notes', raft(TIMING), ['a']]
  await using host = await createHost({
    id: 'a',
    storage: fsStorage(directory),
    transport: memoryNetwork().transport(),
  })
  const first = await openNotes(host, consensus, voters)
  expectTypeOf(first.add).toEqualTypeOf<(note: string) => Promise<number>>()
  await Promise.all(['é', 'ü'].map((letter) => first.add(letter.repeat(300_000))))
  await expect(first.add('x'.repeat(2_000_000))).rejects.toMatchObject({ code: 'LIMIT_EXCEEDED' })
  await expect(first.with({ signal: AbortSignal.abort() }).add('')).rejects.toMatchObject({
    code: 'ABORTED',
  })
  await first.replica.takeSnapshot()
  await first.close()
  await expect(first.add('')).rejects.toMatchObject({ code: 'CLOSED' })

  const stateMachine = {
    apply: () => [],
    query: () => new Uint8Array(0),
    snapshot: () => [],
    restore: () => Promise.reject(new SyntaxError('cut')),
  }
  await expect(host.createReplica({ group, consensus, stateMachine })).rejects.toMatchObject({
    code: 'STATE_MACHINE_FAILED',
  })
  await expect(
    replicate(host, { group, consensus, voters, initial: {}, commands: { read() {} } }),
  ).rejects.toThrow('rename the command "read"')
  const second = await openNotes(host, consensus, voters)
  expect(await second.read(({ notes }) => notes.map(({ length }) => length))).toEqual([
    300_000, 300_000,
  ])
})
