// Replication without a leader or a log: any host sends a request to all replicas of a key, and waits for as many
// as the consistency level requires. The cell with the highest timestamp wins.
import type { NodeId } from '@quorate/core'
import { QuorateError, majority } from '@quorate/core'
import type { Placement } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { service } from '../support/service.ts'
import { differingLeaves, leafOf, merkleTree } from './merkle.ts'

const REPLICAS = 3
const NEEDED = { ONE: 1, QUORUM: majority(REPLICAS), ALL: REPLICAS }
const TIMEOUT_MS = 200
const HANDOFF_EVERY_MS = 1000

export type Level = keyof typeof NEEDED

interface Cell {
  readonly value: string | null
  /** A Lamport timestamp; `writer` breaks ties. */
  readonly time: number
  readonly writer: NodeId
}
type Entry = readonly [key: string, cell: Cell]
const ABSENT: Cell = { value: null, time: 0, writer: '' }

export interface Leaderless {
  /** A write that fails may still have reached some replicas. */
  put(key: string, value: string, level: Level): Promise<void>
  get(key: string, level: Level): Promise<{ value: string | null; repaired: readonly NodeId[] }>
  /** Anti-entropy with one peer; returns the keys that differed. */
  repair(peer: NodeId): Promise<readonly string[]>
  /** The number of writes that wait for hosts that did not answer. */
  hints(): number
}

/** Call it on every host. Beyond `hintsMax` hints for a peer, only repair brings that peer up to date. */
export function leaderless(host: Host, ring: Placement, hintsMax = 1000): Leaderless {
  const cells = new Map<string, Cell>()
  const hints = new Map(ring.members.map(({ id }) => [id, new Map<string, Cell>()]))
  let time = 0

  const replicasOf = (key: string): readonly NodeId[] => ring.preferenceList(key, REPLICAS)
  const sharedWith = (peer: NodeId): Entry[] =>
    [...cells].filter(([key]) => replicasOf(key).includes(peer))
  const within = (leaves: readonly number[], peer: NodeId): Entry[] =>
    sharedWith(peer).filter(([key]) => leaves.includes(leafOf(key)))

  const read = service(host, 'read', TIMEOUT_MS, (key: string) => cells.get(key) ?? ABSENT)
  const write = service(host, 'write', TIMEOUT_MS, (entries: readonly Entry[]) =>
    merge(cells, entries),
  )
  const readLeaves = service(host, 'leaves', TIMEOUT_MS, within)
  const readTree = service(host, 'tree', TIMEOUT_MS, (nodes: readonly number[], peer) => {
    const tree = merkleTree(sharedWith(peer))
    return nodes.map((node) => tree[node])
  })

  async function readNewest(key: string, level: Level): Promise<{ newest: Cell; stale: NodeId[] }> {
    const replies = await enough(
      level,
      replicasOf(key).map(async (id) => ({ id, cell: await read(id, key) })),
    )
    const newest = replies.reduce((best, { cell }) => (isNewer(cell, best) ? cell : best), ABSENT)
    return {
      newest,
      stale: replies.filter(({ cell }) => isNewer(newest, cell)).map(({ id }) => id),
    }
  }

  /** A hint does not count as an acknowledgement. */
  async function writeOrHint(id: NodeId, entry: Entry): Promise<void> {
    try {
      await write(id, [entry])
    } catch (error) {
      const waiting = hints.get(id)
      if (waiting !== undefined && waiting.size < hintsMax) merge(waiting, [entry])
      throw error
    }
  }

  function handOff(): void {
    if (host.status !== 'open') return
    for (const [id, waiting] of hints) {
      if (waiting.size === 0) continue
      const sent = [...waiting]
      write(id, sent).then(
        () => {
          for (const [key, cell] of sent) if (waiting.get(key) === cell) waiting.delete(key)
        },
        (error: unknown) => host.logger.debug({ id, error }, 'hints stay for the next round'),
      )
    }
    host.clock.setTimer(HANDOFF_EVERY_MS, handOff)
  }
  handOff()

  return {
    async put(key, value, level) {
      const { newest } = await readNewest(key, level)
      time = Math.max(time, newest.time) + 1
      const cell = { value, time, writer: host.id }
      await enough(
        level,
        replicasOf(key).map((id) => writeOrHint(id, [key, cell])),
      )
    },
    async get(key, level) {
      const { newest, stale } = await readNewest(key, level)
      // Read repair must finish first, or a later quorum could return the older value.
      await Promise.all(stale.map((id) => write(id, [[key, newest]])))
      return { value: newest.value, repaired: stale }
    },
    async repair(peer) {
      const leaves = await differingLeaves(merkleTree(sharedWith(peer)), (nodes) =>
        readTree(peer, nodes),
      )
      const received = merge(cells, await readLeaves(peer, leaves))
      return [...received, ...(await write(peer, within(leaves, peer)))].sort()
    },
    hints: () => [...hints.values()].reduce((sum, { size }) => sum + size, 0),
  }
}

function isNewer(a: Cell, b: Cell): boolean {
  return a.time > b.time || (a.time === b.time && a.writer > b.writer)
}

/** Keeps the newer cell of each key; returns the keys that changed. */
function merge(into: Map<string, Cell>, entries: readonly Entry[]): string[] {
  const newer = entries.filter(([key, cell]) => isNewer(cell, into.get(key) ?? ABSENT))
  for (const [key, cell] of newer) into.set(key, cell)
  return newer.map(([key]) => key)
}

/** The first replies that satisfy a level. The other calls continue. */
function enough<T>(level: Level, calls: readonly Promise<T>[]): Promise<readonly T[]> {
  return new Promise((resolve, reject) => {
    const replies: T[] = []
    const counted = calls.map(async (call) => {
      if (replies.push(await call) === NEEDED[level]) resolve([...replies])
    })
    Promise.allSettled(counted).then(() => {
      reject(
        new QuorateError(
          'NO_QUORUM',
          `${level} needs ${NEEDED[level]} replicas; ${replies.length} answered`,
        ),
      )
    }, reject)
  })
}
