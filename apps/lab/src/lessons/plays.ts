// What lessons do to a store. Raft and Multi-Paxos share their five steps, so that a reader can compare them.
import type { NodeId } from '@quorate/core'
import type { Command } from '../engine/commands.ts'
import type { LabState, ReplicaView } from '../engine/lab.ts'
import type { Play } from './lesson.ts'
import { groupIn, leaderIn } from './lesson.ts'

/** Hosts that have just started find a leader. */
export const firstElection: Play = {
  commands: () => [],
  isOver: isSettled,
}

/** A client writes x = 1. */
export const write: Play = {
  commands: () => [{ kind: 'put', key: 'x', value: '1' }],
  isOver: (state) => isSettled(state) && isWritten(state, 'x'),
}

/** The leader is killed, and another host follows it. */
export const leaderLost: Play = {
  commands: (state) => [{ kind: 'kill', host: leaderIn(state) }],
  isOver: (state, start) => isSettled(state) && groupIn(state).epoch > groupIn(start).epoch,
}

/** Two more hosts are killed, while a client writes y = 2. */
export const majorityLost: Play = {
  commands: (state) => [{ kind: 'put', key: 'y', value: '2' }, ...killFollowers(state, 2)],
  isOver: (state) => groupIn(state).leader === undefined && hasPending(state),
}

/** Every host that is down is started, and y = 2 is written after all. */
export const majorityBack: Play = {
  commands: ({ hosts }) =>
    hosts.filter(({ state }) => state === 'down').map(({ id }) => ({ kind: 'restart', host: id })),
  isOver: (state) => isSettled(state) && isWritten(state, 'y'),
}

/** Two followers are killed. */
export const followersLost: Play = {
  commands: (state) => killFollowers(state, 2),
  isOver: isSettled,
}

/** The hosts that were down return, while the leader and a follower are killed. */
export const staleHostsBack: Play = {
  ...leaderLost,
  commands: (state) => [
    ...leaderLost.commands(state),
    ...killFollowers(state, 1),
    ...majorityBack.commands(state),
  ],
}

/** All links of the leader are cut, and the others elect a new one. */
export const leaderIsolated: Play = {
  commands: (state) => links(state, leaderIn(state)).map((link) => ({ kind: 'cut', ...link })),
  isOver: (state, start) =>
    groupIn(state).leader !== undefined && leaderIn(state) !== leaderIn(start),
}

/** Time passes. */
export function wait(ms: number): Play {
  return { commands: () => [], isOver: (state, start) => state.nowMs >= start.nowMs + ms }
}

/** Whether all replicas that are up follow one leader and have applied everything. */
export function isSettled(state: LabState): boolean {
  const { leader, epoch, replicas } = groupIn(state)
  const up = state.hosts.filter((host) => host.state !== 'down').length
  const last = replicas.find(({ host }) => host === leader)?.lastIndex
  const isLevel = (view: ReplicaView): boolean =>
    view.epoch === epoch && view.role !== 'candidate' && view.appliedIndex === last
  return leader !== undefined && replicas.length === up && replicas.every(isLevel)
}

/** Whether some replica has stored an entry that is not committed. */
function hasPending(state: LabState): boolean {
  return groupIn(state).replicas.some(({ lastIndex, commitIndex }) => lastIndex > commitIndex)
}

/** Kills so many hosts that do not lead. */
function killFollowers(state: LabState, count: number): readonly Command[] {
  const leader = leaderIn(state)
  return state.hosts
    .filter(({ id, state: how }) => how === 'up' && id !== leader)
    .slice(0, count)
    .map(({ id }) => ({ kind: 'kill', host: id }))
}

/** Whether the reader's write of a key was answered. */
export function isWritten(state: LabState, key: string): boolean {
  return hasEvent(state, `"${key}" is `)
}

/** Whether a recent event contains a text. */
export function hasEvent({ happenings }: LabState, part: string): boolean {
  return happenings.some(({ text }) => text.includes(part))
}

/** The links of a host. */
export function links({ hosts }: LabState, from: NodeId): readonly { from: NodeId; to: NodeId }[] {
  return hosts.flatMap(({ id }) => (id === from ? [] : [{ from, to: id }]))
}
