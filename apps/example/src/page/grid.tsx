// The grid of hosts and shards: who leads, who follows, and which replicas are being copied.
import type { JSX } from 'preact'
import type { Picture, PlacedLink } from '../picture.ts'
import type { HostState, Role } from '../survey.ts'
import { colourOf, hasMoved, type Act } from './view.ts'

const TONES = { up: 'good', joining: 'warn', draining: 'warn', down: 'bad' }
const ROLES: Role[] = ['leader', 'follower', 'copying', 'down']

interface GridProps {
  picture: Picture
  link: PlacedLink | undefined
  act: Act
}

export function Grid({ picture, link, act }: GridProps): JSX.Element {
  const { hosts, shards } = picture
  const moves = shards.flatMap(({ voters }, shard) =>
    voters.map((id) => hasMoved(picture, shard, id)),
  )
  const moved = moves.filter(Boolean).length
  const classOf = (shard: number): string | undefined =>
    shard === link?.shard ? 'chosen' : undefined
  return (
    <section class="card">
      <div class="bar">
        <h2>The cluster gives each shard its hosts</h2>
        {moved > 0 && (
          <span class="badge info">
            {moved} of {moves.length} replicas moved
          </span>
        )}
      </div>
      <div class="scroller" tabIndex={0} role="group" aria-label="Hosts and shards">
        <table class="grid">
          <thead>
            <tr>
              <th scope="col">Host</th>
              {shards.map(({ algorithms, hasQuorum }, shard) => (
                <th key={shard} scope="col" class={classOf(shard)}>
                  <b class={hasQuorum ? undefined : 'danger'}>{shard}</b>
                  <small>{algorithms.length > 1 ? '…' : (algorithms[0] ?? '–')}</small>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {hosts.map((host) => (
              <tr key={host.id} style={colourOf(host.id)}>
                <HostHeading host={host} act={act} />
                {shards.map(({ roles }, shard) => (
                  <td key={shard} class={classOf(shard)}>
                    <Replica role={roles[host.id]} isMoved={hasMoved(picture, shard, host.id)} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <ul class="legend soft" aria-hidden="true">
        {ROLES.map((role) => (
          <li key={role}>
            <Replica role={role} /> {role}
          </li>
        ))}
        <li>
          <Replica role="follower" isMoved /> moved
        </li>
      </ul>
    </section>
  )
}

function HostHeading({ host, act }: { host: HostState; act: Act }): JSX.Element {
  const { id, state, storage } = host
  const [verb, progress] = state === 'down' ? ['Restart', 'Restarting'] : ['Kill', 'Killing']
  return (
    <th scope="row">
      <div class="host">
        <b class="chip">{id}</b>
        <span class={`badge ${TONES[state]}`}>{state}</span>
        <span class="soft">{storage}</span>
        <span class="actions">
          <button
            class="link"
            aria-label={`${verb} host ${id}`}
            onClick={() => void act(`/${verb.toLowerCase()}/${id}`, `${progress} host ${id}`)}
          >
            {verb}
          </button>
          <button
            class="link"
            aria-label={`Remove host ${id}`}
            onClick={() => void act(`/remove/${id}`, `Draining host ${id}`)}
          >
            Remove
          </button>
        </span>
      </div>
    </th>
  )
}

function Replica(props: { role: Role | undefined; isMoved?: boolean }): JSX.Element | null {
  const { role, isMoved } = props
  if (role === undefined) return null
  const label = isMoved ? `${role}, moved` : role
  return (
    <span
      class={`replica ${role} ${isMoved ? 'moved' : ''}`}
      role="img"
      aria-label={label}
      title={label}
    />
  )
}

/** Names the shards that cannot serve. */
export function QuorumWarning({ picture }: { picture: Picture }): JSX.Element | null {
  const names = picture.shards.flatMap(({ hasQuorum }, at) => (hasQuorum ? [] : `shard ${at}`))
  if (!picture.map.hasQuorum) names.push('the shard map')
  if (names.length === 0) return null
  return (
    <p class="callout bad" role="alert">
      <b>No quorum:</b> {names.join(', ')}. Restart a host.
    </p>
  )
}
