// What the page can see of replicas and messages: timers, votes, entries, stopped hosts and dropped frames.
import { expect, it, onTestFinished } from 'vitest'
import { readScript, writeScript } from '../src/engine/commands.ts'
import { createLab } from '../src/engine/lab.ts'
import type { Algorithm } from '../src/engine/settings.ts'
import { ALGORITHMS } from '../src/engine/settings.ts'
import { groupIn } from '../src/lessons/lesson.ts'
import { firstElection, leaderIsolated, links, write } from '../src/lessons/plays.ts'
import { play } from '../src/lessons/run.ts'
import { SMALL, until } from './support.ts'

/** One group of three hosts that has written x = 1. */
async function written(consensus: Algorithm = 'raft') {
  const lab = await createLab(
    { ...SMALL, consensus, shards: 1, clients: 0, managed: false },
    readScript('0.network.slow'),
  )
  onTestFinished(() => lab.close())
  await play(lab, [firstElection, write])
  await lab.advance(100)
  const group = () => groupIn(lab.state())
  const logOf = (id: string) =>
    [...group().replicas, ...group().stopped]
      .find(({ host }) => host === id)
      ?.entries.map(({ text }) => text)
  return { lab, group, logOf, leader: group().leader! }
}

it.each(ALGORITHMS)(
  '%s: an election starts when the first reported timer expires',
  async (consensus) => {
    const { lab, group, logOf, leader } = await written(consensus)
    await lab.command({ kind: 'kill', host: leader })
    await lab.advance(300)
    const fromMs = lab.nowMs
    const hasElection = () =>
      lab.flights(fromMs, lab.nowMs).some(({ messages }) => messages[0]?.purpose === 'election')
    await lab.advance(Math.min(...group().replicas.map(({ timerMs }) => timerMs!)) - 1)
    expect(hasElection()).toBe(false)
    await lab.advance(60)
    expect(hasElection()).toBe(true)
    expect(logOf(leader)?.slice(-2), 'the log of the dead host').toEqual(['session', 'x=1'])
  },
)

it.each(['raft', 'paxos'] as const)(
  '%s: reports the votes of a candidate and a leader',
  async (consensus) => {
    const { lab, group, leader } = await written(consensus)
    expect(group().replicas.filter(({ votedFor }) => votedFor === leader).length).toBeGreaterThan(1)
    await lab.command({ kind: 'kill', host: leader })
    const candidate = () => group().replicas.find(({ votes }) => votes.length > 0)
    await until(lab, () => candidate() !== undefined)
    expect(candidate()).toMatchObject({
      role: 'candidate',
      votes: [candidate()?.host],
      isPreVote: consensus === 'raft',
    })
  },
)

it('replaces the uncommitted entries of an isolated leader, also across a restart', async () => {
  const { lab, group, logOf, leader } = await written()
  await lab.command({ kind: 'put', key: 'y', value: '2' })
  await play(lab, [leaderIsolated])
  await lab.command({ kind: 'kill', host: leader })
  expect(logOf(leader)?.[3]).toBe('y=2')
  await lab.command({ kind: 'restart', host: leader })
  for (const link of links(lab.state(), leader)) await lab.command({ kind: 'heal', ...link })
  // Two election timeouts and the wait for a probe. The simulated connection breaks later.
  await lab.advance(2_500)
  expect(logOf(leader)?.[3]).toBe('no-op')
  expect(logOf(leader)).toEqual(logOf(group().leader!))
})

it('drops one message, replays the drop from its script, and refuses a second drop', async () => {
  const { lab, logOf } = await written()
  await lab.command({ kind: 'put', key: 'y', value: '2' })
  const append = () =>
    lab
      .flights()
      .find(({ messages }) => messages.some(({ fields }) => fields.includes('entries: [y=2]')))
  await play(lab, [{ commands: () => [], isOver: () => append() !== undefined }])
  const { id, to, arrivesMs } = append()!
  await lab.command({ kind: 'drop', frame: id! })
  await expect(lab.command({ kind: 'drop', frame: id! })).rejects.toThrow('is not in flight')
  await lab.advance(arrivesMs! - lab.nowMs + 2)
  expect(logOf(to)).not.toContain('y=2')
  await until(lab, () => logOf(to)!.includes('y=2'))
  const again = await createLab(lab.settings, readScript(writeScript(lab.script)))
  await again.advance(lab.nowMs)
  expect(again.traceHash).toBe(lab.traceHash)
  again.close()
  expect(() => readScript('1.drop.x')).toThrow('must be a positive integer')
})

it('a hibernating group replaces a silent leader', async () => {
  const { lab, group, leader } = await written()
  await until(lab, () => group().replicas.every(({ timerMs }) => timerMs === undefined))
  await lab.advance(1_000)
  for (const { host } of group().replicas)
    if (host !== leader) await lab.command({ kind: 'block', from: leader, to: host })
  // Two election timeouts and the wait for a probe. The simulated connection breaks later.
  await lab.advance(2_500)
  expect(group().leader ?? leader).not.toBe(leader)
})
