// The ring: one arc per shard in the colour of its leader, its followers inside, and its links outside.
// During a reshard, new arcs replace the old ones clockwise, and each link glides to its new shard.
import type { JSX } from 'preact'
import type { Picture, PlacedLink } from '../picture.ts'
import type { ShardState } from '../survey.ts'
import { colourOf, leaderOf, nameOf, type Pointer } from './view.ts'

const RADIUS = { links: 148, leader: 120, followers: 97 }
/** The gap between two arcs, as a share of an arc. */
const GAP = 0.025
/** The dots that fit around the ring. */
const DOTS_MAX = 96

/** The point at a share of the full circle, clockwise from the top. */
function pointAt(turn: number, radius: number): { x: number; y: number } {
  const angle = turn * 2 * Math.PI
  return { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) }
}

function arc(from: number, to: number, radius: number): string {
  const [start, end] = [pointAt(from, radius), pointAt(to, radius)]
  const isLarge = Number(to - from > 0.5)
  return `M ${start.x} ${start.y} A ${radius} ${radius} 0 ${isLarge} 1 ${end.x} ${end.y}`
}

/** The point at a share of a shard's arc, as a share of the full circle. */
function turnOf({ arc: [from, to] }: ShardState, share: number): number {
  return from + share * (to - from)
}

export function Ring({ picture, ...pointer }: { picture: Picture } & Pointer): JSX.Element {
  const { shards, links, hosts, reshard } = picture
  const title = `${links.length} links in ${shards.length} shards`
  return (
    <svg class="ring" viewBox="-162 -162 324 324" role="img" aria-label={title}>
      {reshard && <RunningStep {...reshard} />}
      {shards.map((group, shard) => (
        <Segment key={group.group} group={group} shard={shard} link={pointer.link} />
      ))}
      <Dots picture={picture} {...pointer} />
      <text class="total" y="-8">
        {reshard ? `${reshard.from} → ${reshard.to}` : `${shards.length} shards`}
      </text>
      <text class="caption" y="16">
        {reshard
          ? `shards, step ${reshard.stepsDone + 1} of ${reshard.steps}`
          : `${links.length} links on ${hosts.length} hosts`}
      </text>
    </svg>
  )
}

export function RingLegend({ isResharding }: { isResharding: boolean }): JSX.Element {
  return (
    <ul class="legend soft" aria-label="Legend of the ring">
      <li>
        <i class="swatch shard" /> shard, in its leader’s colour
      </li>
      <li>
        <i class="swatch track" /> its followers
      </li>
      <li>
        <i class="swatch point" /> link
      </li>
      <li>
        <i class="swatch track down" /> down
      </li>
      <li class={isResharding ? undefined : 'unused'}>
        <i class="swatch step" /> being copied
      </li>
      <li class={isResharding ? undefined : 'unused'}>
        <i class="swatch point moved" /> moved
      </li>
      <li class={isResharding ? undefined : 'unused'}>
        <b>0′</b> new shard
      </li>
    </ul>
  )
}

/** Marks the links that are being copied. */
function RunningStep({ steps, stepsDone }: NonNullable<Picture['reshard']>): JSX.Element {
  const d = arc((stepsDone + GAP) / steps, (stepsDone + 1 - GAP) / steps, RADIUS.links)
  return <path class="step" d={d} />
}

function Segment(props: { group: ShardState; shard: number; link: Pointer['link'] }): JSX.Element {
  const { group, shard, link } = props
  const [from, to] = [turnOf(group, GAP), turnOf(group, 1 - GAP)]
  const leader = leaderOf(group)
  const others = Object.keys(group.roles).filter((id) => id !== leader)
  return (
    <g class={link?.shard === shard ? 'chosen' : undefined}>
      <path
        class={group.hasQuorum ? 'shard' : 'shard lost'}
        style={colourOf(leader)}
        d={arc(from, to, RADIUS.leader)}
      />
      <text class={leader ? 'number' : undefined} {...pointAt(turnOf(group, 0.5), RADIUS.leader)}>
        {nameOf(group)}
      </text>
      {others.map((id, at) => (
        <path
          key={id}
          class={`track ${group.roles[id]}`}
          style={colourOf(id)}
          d={arc(from, to, RADIUS.followers - at * 8)}
        />
      ))}
    </g>
  )
}

/** One list in the order of the names, so that a link keeps its element when its shard changes. */
function Dots({ picture, link, select, hover }: { picture: Picture } & Pointer): JSX.Element {
  const turns = new Map<PlacedLink, number>()
  for (const [shard, group] of picture.shards.entries()) {
    const room = Math.ceil(DOTS_MAX * (group.arc[1] - group.arc[0]))
    const dots = picture.links
      .filter((each) => each.shard === shard)
      .filter((each, at) => at < room || each === link)
    dots.forEach((each, at) => turns.set(each, turnOf(group, (at + 1) / (dots.length + 1))))
  }
  return (
    <g>
      {picture.links
        .filter((each) => turns.has(each))
        .map((each) => (
          <circle
            key={each.name}
            class={`dot ${each === link ? 'chosen' : ''} ${picture.shards[each.shard]!.isNew ? 'moved' : ''}`}
            style={{ transform: `rotate(${turns.get(each)}turn)` }}
            cy={-RADIUS.links}
            r={each === link ? 7 : 4}
            onPointerEnter={() => hover(each.name)}
            onPointerLeave={() => hover(undefined)}
            onClick={() => select(each.name)}
          >
            <title>{each.name}</title>
          </circle>
        ))}
    </g>
  )
}
