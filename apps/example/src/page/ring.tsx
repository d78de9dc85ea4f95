// The ring: one arc per shard in the colour of its leader, its followers inside, and its links outside.
import type { JSX } from 'preact'
import type { Picture } from '../picture.ts'
import { colourOf, leaderOf, type Pointer } from './view.ts'

const RADIUS = { links: 148, leader: 120, followers: 97 }
/** The gap between two arcs, as a share of an arc. */
const GAP = 0.025
const DOTS_MAX = 12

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

export function Ring({ picture, ...pointer }: { picture: Picture } & Pointer): JSX.Element {
  const { shards, links, hosts } = picture
  const title = `${links.length} links in ${shards.length} shards`
  return (
    <svg class="ring" viewBox="-162 -162 324 324" role="img" aria-label={title}>
      {shards.map((_, shard) => (
        <Segment key={shard} picture={picture} shard={shard} {...pointer} />
      ))}
      <text class="total" y="-8">
        {shards.length} shards
      </text>
      <text class="caption" y="16">
        {links.length} links on {hosts.length} hosts
      </text>
    </svg>
  )
}

function Segment(props: { picture: Picture; shard: number } & Pointer): JSX.Element {
  const { picture, shard, link, select, hover } = props
  const group = picture.shards[shard]!
  const turnOf = (share: number): number => (shard + share) / picture.shards.length
  const [from, to] = [turnOf(GAP), turnOf(1 - GAP)]
  const leader = leaderOf(group)
  const others = Object.keys(group.roles).filter((id) => id !== leader)
  const dots = picture.links
    .filter((each) => each.shard === shard)
    .filter((each, at) => at < DOTS_MAX || each === link)
  return (
    <g class={link?.shard === shard ? 'chosen' : undefined}>
      <path
        class={group.hasQuorum ? 'shard' : 'shard lost'}
        style={colourOf(leader)}
        d={arc(from, to, RADIUS.leader)}
      />
      <text class={leader ? 'number' : undefined} {...pointAt(turnOf(0.5), RADIUS.leader)}>
        {shard}
      </text>
      {others.map((id, at) => (
        <path
          key={id}
          class={`track ${group.roles[id]}`}
          style={colourOf(id)}
          d={arc(from, to, RADIUS.followers - at * 8)}
        />
      ))}
      {dots.map((each, at) => {
        const { x, y } = pointAt(turnOf((at + 1) / (dots.length + 1)), RADIUS.links)
        return (
          <circle
            key={each.name}
            class={each === link ? 'dot chosen' : 'dot'}
            cx={x}
            cy={y}
            r={each === link ? 7 : 4}
            onPointerEnter={() => hover(each.name)}
            onPointerLeave={() => hover(undefined)}
            onClick={() => select(each.name)}
          >
            <title>{each.name}</title>
          </circle>
        )
      })}
    </g>
  )
}
