// The option `stateOnDisk` of the model: its state machines behave as under the runtime, and its checks find cores that
// misuse them.
import type { ConsensusFactory, Effects, Entry, Input, NodeId } from '@quorate/core'
import { encodeUtf8 } from '@quorate/core'
import { raft } from '@quorate/raft'
import { CoreCluster } from '@quorate/sim'
import { describe, expect, test } from 'vitest'
import type { Group } from './compound-faults.ts'
import { live, liveUntil, put } from './compound-faults.ts'

const sound: ConsensusFactory = raft({ hibernateAfterMs: 0 })
const voters = ['a', 'b', 'c']

/** A group that `a` leads. */
function groupOf(consensus = sound, witnesses: readonly NodeId[] = []): Group {
  const group = new CoreCluster({ consensus, members: { voters, witnesses }, stateOnDisk: true })
  live(group, 3_000)
  group.transfer(group.leader() as NodeId, 'a')
  live(group, 500)
  return group
}

/** Raft, with other effects at `c`. */
function altered(alter: (effects: Effects, input: Input) => Partial<Effects>): ConsensusFactory {
  return {
    ...sound,
    create(init) {
      const core = sound.create(init)
      const step = core.step.bind(core)
      if (init.id !== 'c') return core
      core.step = (input, now) => {
        const effects = step(input, now)
        return { ...effects, ...alter(effects, input) }
      }
      return core
    },
  }
}

/** Raft whose replica `c` delivers a no-op in the place of the command x. */
const withoutX = altered(({ apply }) => ({
  apply: apply.map((entry): Entry =>
    entry.payload[0] === encodeUtf8('x')[0] ? { ...entry, kind: 'noop' } : entry,
  ),
}))

/** Writes a checkpoint at `id`, with one command after it; returns its index. */
function checkpoint(group: Group, id: NodeId): number {
  const index = group.replica(id).appliedIndex
  expect([group.checkpoint(id), group.checkpoint(id)]).toEqual(['noted', 'noted'])
  put(group, 'after')
  expect([group.checkpoint(id), group.checkpoint(id)]).toEqual(['flushed', 'taken'])
  group.stabilize()
  return index
}

describe('a state on disk', () => {
  test('starts at its last command, also ahead of a damaged log', () => {
    const group = groupOf()
    const c = group.replica('c')
    put(group, 'x')
    const index = c.appliedIndex
    group.transfer('a', 'b')
    live(group, 500)
    expect(c.appliedIndex).toBe(index + 1)
    group.damage('c', 1)
    group.restart('c')
    expect(c.running.status()).toMatchObject({ appliedIndex: index, lastIndex: 0 })
    group.recover()
  })

  test('loses commands only back to its last flush, which is after its checkpoint', () => {
    const group = groupOf()
    const c = group.replica('c')
    const index = checkpoint(group, 'c')
    expect(c.durable).toMatchObject({ snapshot: { index }, firstIndex: index + 1 })
    for (const text of 'xy') put(group, text)
    group.rewind('c', index + 2)
    group.restart('c')
    expect(c.appliedIndex).toBe(index + 2)
    group.rewind('c')
    group.restart('c')
    expect(c.appliedIndex).toBe(index + 1)
    group.recover()
  })

  test('is restored at its start from a snapshot that is ahead of it', () => {
    const group = groupOf()
    put(group, 'x')
    const { index } = group.snapshot('c')
    group.stabilize()
    group.rewind('c')
    group.restart('c')
    expect(group.replica('c').appliedIndex).toBe(index)
    group.recover()
  })

  test('is lost with the disk, and comes back from a full snapshot in the place of a checkpoint', () => {
    const group = groupOf()
    const c = group.replica('c')
    const index = checkpoint(group, 'a')
    group.loseDisk('c')
    group.restart('c')
    expect(c.appliedIndex).toBe(0)
    group.propose('a', encodeUtf8('x'))
    liveUntil(group, () => c.wish !== undefined)
    expect(c.wish?.snapshot.index).toBe(index)
    expect(group.fetchSnapshot('c')).toBe(false)
    expect(group.replica('a').asked).toBe(true)
    group.recover()
    expect(c.durable.snapshot?.index).toBeGreaterThan(index)
  })

  test('needs the option', () => {
    const group = new CoreCluster({ consensus: sound, members: { voters } })
    expect(() => group.checkpoint('a')).toThrow('set the option stateOnDisk')
    expect(() => group.rewind('a')).toThrow('set the option stateOnDisk')
  })
})

describe('the model finds', () => {
  test('a command that is applied without an earlier one', () => {
    const group = groupOf(withoutX)
    put(group, 'x')
    expect(() => put(group, 'y')).toThrow('state-machine-safety: c applied command')
  })

  test('a read of a state that lacks a command', () => {
    const group = groupOf(withoutX)
    put(group, 'x')
    group.read('c', 'local')
    group.read('c')
    expect(() => group.stabilize()).toThrow('read-freshness')
  })

  test('a snapshot that lacks a command', () => {
    const group = groupOf(withoutX)
    group.partition(['a', 'c'])
    put(group, 'x')
    group.snapshot('c')
    group.transfer('a', 'c')
    live(group, 500)
    group.partition(['b', 'c'])
    expect(() => live(group, 5_000)).toThrow('snapshot-content: b installs')
  })

  test('a snapshot that is recorded with another epoch', () => {
    const group = groupOf(
      altered(({ persist }) =>
        persist?.snapshot === undefined
          ? {}
          : { persist: { ...persist, snapshot: { ...persist.snapshot, epoch: 0 } } },
      ),
    )
    expect(() => group.snapshot('c')).toThrow('snapshot-content: c records')
  })

  test('another entry in the place of one that was applied before the start', () => {
    const group = groupOf()
    const c = group.replica('c')
    put(group, 'x')
    group.crash('c')
    const entries = c.durable.entries.map((entry) => ({ ...entry, kind: 'noop' as const }))
    c.durable = { ...c.durable, entries }
    expect(() => group.restart('c')).toThrow('state-machine-safety')
  })

  test.each([
    ['answers no read', altered(() => ({ reads: [] }))],
    ['has applied 0', altered(() => ({ apply: [] }))],
  ])('a member that %s', (lack, consensus) => {
    const group = new CoreCluster({ consensus, members: { voters }, stateOnDisk: true })
    group.replica('c').running.avoidLeading?.(true)
    expect(() => group.recover(5_000)).toThrow(`recovery: 5000 ms after the last fault, c ${lack}`)
  })

  test('a group without a leader', () => {
    const group = groupOf()
    for (const id of ['a', 'b']) group.loseDisk(id)
    expect(() => group.recover(5_000)).toThrow('there is no leader')
  })
})
