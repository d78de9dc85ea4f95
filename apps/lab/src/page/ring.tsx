// The picture of a store: the ring of keys with an arc for each shard, coloured by the hosts that hold
// it, and inside it the hosts with the messages between them. Colours always come with letters.
import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { NodeId } from '@quorate/core'
import type { LabState, ShardView } from '../engine/lab.ts'
import { HOST_NAMES } from '../engine/settings.ts'
import type { Flight } from '../engine/traffic.ts'
import { purposeOf } from '../engine/traffic.ts'
import type { Words } from './words.ts'
import { WORDS } from './words.ts'

const SIZE = 400
const MIDDLE = SIZE / 2
/** The outer radius of the arcs; the leader's band is the outermost and the widest. */
const RING = 194
const LEADER_BAND = 20
const BAND = 6
const HOSTS_RADIUS = 92
const HOST_RADIUS = 19
/** With more shards there is no room for letters on their arcs. */
const LETTERS_MAX = 24
/** More messages than these are not told apart any more. */
const DOTS_MAX = 150

/** The class that colours what belongs to a host. */
export const colourOf = (host: NodeId): string => `host-${HOST_NAMES.indexOf(host)}`

interface Point {
  readonly x: number
  readonly y: number
}

/** A place on a circle; `turn` is from 0 to 1, clockwise from the top. */
export function at(turn: number, radius: number): Point {
  const angle = (turn - 0.25) * 2 * Math.PI
  return { x: MIDDLE + radius * Math.cos(angle), y: MIDDLE + radius * Math.sin(angle) }
}

/** A band of the ring as a path. */
export function band(from: number, to: number, outer: number, width: number): string {
  // A whole circle has no beginning and end to draw an arc between.
  const end = Math.min(to, from + 0.9999)
  const large = end - from > 0.5 ? 1 : 0
  const inner = outer - width
  const [a, b, c, d] = [at(from, outer), at(end, outer), at(end, inner), at(from, inner)].map(
    ({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`,
  )
  return `M${a}A${outer} ${outer} 0 ${large} 1 ${b}L${c}A${inner} ${inner} 0 ${large} 0 ${d}Z`
}

function Arc({ view, count }: { view: ShardView; count: number }): JSX.Element {
  const { shard, leader, members, replicas, arrived } = view
  const gap = count > 1 ? 0.12 / count : 0
  const [from, to] = [(shard + gap) / count, (shard + 1 - gap) / count]
  const others = members.filter((host) => host !== leader)
  const arriving = replicas
    .filter(({ host, role }) => role === 'learner' && !members.includes(host))
    .map(({ host }) => host)
  const middle = at((from + to) / 2, RING - LEADER_BAND / 2)
  return (
    <g>
      <title>
        {`Shard ${shard}: ${leader === undefined ? 'no leader' : `led by ${leader}`}; held by ${members.join(', ')}`}
      </title>
      <path
        class={leader === undefined ? 'arc none' : `arc ${colourOf(leader)}`}
        d={band(from, to, RING, LEADER_BAND)}
      />
      {count <= LETTERS_MAX && (
        <text class="arc-letter" x={middle.x} y={middle.y}>
          {leader ?? '?'}
        </text>
      )}
      {[...others, ...arriving].map((host, place) => (
        <path
          key={host}
          class={`arc ${colourOf(host)}${place < others.length ? '' : ' arriving'}`}
          d={band(from, to, RING - LEADER_BAND - 2 - place * (BAND + 1), BAND)}
        />
      ))}
      {arrived.map((host, place) => {
        const radius = RING - LEADER_BAND - 8 - (others.length + arriving.length) * (BAND + 1)
        const { x, y } = at((from + to) / 2, radius - 9 * place)
        return (
          <path key={host} class={`moved ${colourOf(host)}`} d={`M${x} ${y - 5}l5 5-5 5-5-5z`} />
        )
      })}
    </g>
  )
}

function Dot({ flight, nowMs, places }: DotProps): JSX.Element | null {
  const [from, to] = [places.get(flight.from), places.get(flight.to)]
  if (from === undefined || to === undefined) return null
  const { sentMs, arrivesMs } = flight
  const share =
    arrivesMs === undefined
      ? 0.5
      : Math.min(1, (nowMs - sentMs) / Math.max(0.001, arrivesMs - sentMs))
  const [x, y] = [from.x + (to.x - from.x) * share, from.y + (to.y - from.y) * share]
  if (arrivesMs === undefined) {
    return <path class="lost" d={`M${x - 4} ${y - 4}l8 8m0-8l-8 8`} />
  }
  return <circle class={`dot ${purposeOf(flight)}`} cx={x} cy={y} r="4.5" />
}

interface DotProps {
  readonly flight: Flight
  readonly nowMs: number
  readonly places: ReadonlyMap<NodeId, Point>
}

/** The ring, the hosts and what is under way between them. */
export function Ring({ state, flights, nowMs, words = WORDS.en }: RingProps): JSX.Element {
  const { hosts, shards, cuts } = state
  const places = useMemo(
    () => new Map(hosts.map(({ id }, place) => [id, at(place / hosts.length, HOSTS_RADIUS)])),
    [hosts.length],
  )
  const still = useMemo(
    () => (
      <g>
        {shards.map((view) => (
          <Arc key={view.shard} view={view} count={shards.length} />
        ))}
        {cuts.map(({ from: a, to: b, isOneWay }) => {
          const [from, to] = [places.get(a), places.get(b)]
          return (
            <line
              key={a + b}
              class={isOneWay ? 'cut one-way' : 'cut'}
              x1={from?.x}
              y1={from?.y}
              x2={to?.x}
              y2={to?.y}
            />
          )
        })}
      </g>
    ),
    [state],
  )
  const down = hosts.filter((host) => host.state === 'down').map(({ id }) => id)
  const label = `${words.size(hosts.length, shards.length)}${down.length > 0 ? `; ${words.roles.down}: ${down.join(', ')}` : ''}`
  return (
    <svg class="ring" viewBox={`0 0 ${SIZE} ${SIZE}`} role="img" aria-label={label}>
      {still}
      {flights.slice(-DOTS_MAX).map((flight, place) => (
        <Dot key={place} flight={flight} nowMs={nowMs} places={places} />
      ))}
      {hosts.map(({ id, state: how, leads, notes }) => {
        const { x, y } = places.get(id) as Point
        return (
          <g key={id} class={`host ${colourOf(id)} ${how}`}>
            <title>{`${id}: ${how}, leads ${leads}`}</title>
            <circle cx={x} cy={y} r={HOST_RADIUS} />
            <text x={x} y={y}>
              {id}
            </text>
            {notes.length > 0 && (
              <text class="note" x={x} y={y + HOST_RADIUS + 9}>
                {notes[0]}
                {notes.length > 1 && ' …'}
              </text>
            )}
          </g>
        )
      })}
    </svg>
  )
}

/** What the colours of messages mean. */
export function Legend({ purposes }: Pick<Words, 'purposes'>): JSX.Element {
  return (
    <figcaption class="legend">
      {Object.entries(purposes).map(([purpose, text]) => (
        <span key={purpose} class={purpose}>
          {text}
        </span>
      ))}
    </figcaption>
  )
}

interface RingProps {
  readonly state: LabState
  readonly flights: readonly Flight[]
  readonly nowMs: number
  readonly words?: Words
}
