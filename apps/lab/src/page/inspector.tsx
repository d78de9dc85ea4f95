// The details of a selected host, link or message, and the buttons that break or repair it.
import type { JSX } from 'preact'
import type { Command } from '../engine/commands.ts'
import { shardOfGroup } from '../engine/happenings.ts'
import type { ClusterProps } from './cluster-diagram.tsx'
import type { ActProps } from './controls.tsx'
import { singleClick } from './controls.tsx'
import { replicaOn, roleText, termText, votersOf } from './replica-text.ts'
import type { Selection } from './selection.ts'
import { keyOf, summaryOf } from './selection.ts'

const RECENT_MS = 2_000
const RECENT_MAX = 3

/** What the reader can do to a store. */
export interface Controls {
  /** Without it, the store can only be inspected. */
  readonly act: ActProps['act'] | undefined
  /** Given while time runs. */
  readonly pause: (() => void) | undefined
  /** Whether another store gets the same commands. Its messages differ, so none can be dropped. */
  readonly isCompared?: boolean
}

interface InspectorProps extends ClusterProps, Controls {
  readonly selection: Selection
  readonly select: (selection: Selection | undefined) => void
}

interface Details {
  readonly title: string
  readonly facts: readonly (string | JSX.Element | false)[]
  /** An action without a command is unavailable. Its button stays, to keep the focus. */
  readonly actions: readonly (readonly [label: string, command: Command | false])[]
}

type Of<Kind> = Extract<Selection, { kind: Kind }>

/** The panel. */
export function Inspector(props: InspectorProps): JSX.Element {
  const { selection, select, act, words } = props
  const { title, facts, actions } =
    selection.kind === 'host'
      ? hostDetails(selection, props)
      : selection.kind === 'link'
        ? linkDetails(selection, props)
        : messageDetails(selection, props)
  return (
    <>
      <b role="status">{title}</b>
      <div class="buttons">
        {act &&
          actions.map(([label, command], at) => (
            <button
              key={at}
              type="button"
              aria-disabled={!command}
              onClick={singleClick(() => command && act(command, ''))}
            >
              {label}
            </button>
          ))}
        <button type="button" onClick={() => select(undefined)}>
          {words.close}
        </button>
      </div>
      <ul>{facts.map((fact, at) => fact && <li key={at}>{fact}</li>)}</ul>
    </>
  )
}

function hostDetails(
  { host: id }: Of<'host'>,
  { lab, state, shard, words }: InspectorProps,
): Details {
  const host = state.hosts.find((each) => each.id === id) ?? {
    id,
    state: 'down',
    leads: 0,
    notes: [],
  }
  const view = shard === undefined ? undefined : state.shards[shard]
  const replica = replicaOn(view, id)
  const { consensus } = lab.settings
  const [votedFor, votes] = consensus === 'paxos' ? words.promises : words.votes
  const facts = host.notes.map(words.note)
  if (state.shards.length > 1) facts.push(`${words.leads} ${host.leads}`)
  if (view && replica) {
    const voters = votersOf(view, replica)
    facts.push(termText(consensus, replica.epoch, words))
    if (replica.votedFor !== undefined) facts.push(`${votedFor} ${replica.votedFor}`)
    if (voters.length > 0) facts.push(`${votes} ${voters.toSorted().join(', ')}`)
    facts.push(words.entries(replica.lastIndex, replica.commitIndex))
    if (replica.timerMs !== undefined) facts.push(`${words.timer} ${replica.timerMs.toFixed(0)} ms`)
  }
  const canFreeze =
    host.state === 'up' && state.faults.includes('pause') && !host.notes.includes('paused')
  return {
    title: `${words.hostTitle} ${id}: ${roleText(host, replica, words) || words.roles.up}`,
    facts,
    actions: [
      host.state === 'down'
        ? [words.restart, { kind: 'restart', host: id }]
        : [words.kill, { kind: 'kill', host: id }],
      [words.freeze, canFreeze && { kind: 'fault', host: id, name: 'pause' }],
    ],
  }
}

function linkDetails(
  { from, to }: Of<'link'>,
  { lab, state, words, pause, select }: InspectorProps,
): Details {
  const isOnLink = (other: { from: string; to: string }): boolean =>
    [from, to].includes(other.from) && [from, to].includes(other.to)
  const cut = state.cuts.find(isOnLink)
  const status =
    cut === undefined
      ? words.connected
      : `${words.isCut}${cut.isOneWay ? ` ${cut.from}→${cut.to}` : ''}`
  const recent = (): JSX.Element[] =>
    lab
      .flights(lab.nowMs - RECENT_MS, lab.nowMs)
      .filter(isOnLink)
      .slice(-RECENT_MAX)
      .map((flight) => (
        <button
          key={keyOf(flight)}
          type="button"
          onClick={() => select({ kind: 'message', flight })}
        >
          {summaryOf(flight)}
        </button>
      ))
  return {
    title: `${words.link} ${from}–${to}: ${status}`,
    facts: pause ? [words.pauseForMessages] : recent(),
    actions: [
      cut ? [words.heal, { kind: 'heal', from, to }] : [words.cut, { kind: 'cut', from, to }],
      [`${words.cut} ${from}→${to}`, !cut && { kind: 'block', from, to }],
      [`${words.cut} ${to}→${from}`, !cut && { kind: 'block', from: to, to: from }],
    ],
  }
}

function messageDetails(
  { flight }: Of<'message'>,
  { lab, state, words, isCompared }: InspectorProps,
): Details {
  const { id, from, to, sentMs, arrivesMs, messages } =
    lab.flights(flight.sentMs).find((each) => keyOf(each) === keyOf(flight)) ?? flight
  const isInFlight = arrivesMs !== undefined && arrivesMs > lab.nowMs
  const status = arrivesMs === undefined ? words.lost : isInFlight ? words.inFlight : words.sent
  const lines = messages.map(({ group, type, fields }, at) => {
    const shard = shardOfGroup(group)
    const owner = shard === undefined ? group : `${words.shard} ${shard}`
    return (
      <code key={at}>
        {(state.shards.length > 1 || shard === undefined) && `${owner}: `}
        <b>{type}</b> {fields}
      </code>
    )
  })
  return {
    title: `${words.message} ${from} → ${to}: ${status}`,
    facts: [
      ...lines,
      lines.length === 0 && 'RPC',
      arrivesMs !== undefined && `${words.delay} ${(arrivesMs - sentMs).toFixed(1)} ms`,
    ],
    actions: [
      id === undefined || isCompared
        ? [`${words.cut} ${from}→${to}`, { kind: 'block', from, to }]
        : [words.drop, isInFlight && { kind: 'drop', frame: id }],
    ],
  }
}
