// The grid of hosts and shards: who leads, who follows, and which replicas are being copied.
import type { JSX } from 'preact'
import type { Picture, PlacedLink } from '../picture.ts'
import type { HostState, Role } from '../survey.ts'
import type { Act } from './use-actions.ts'
import { colourOf, hasMoved, nameOf, removeHost } from './view.ts'

const TONES = { up: 'good', joining: 'warn', draining: 'warn', down: 'bad' }
const LESSONS = { raft: 'Raft', paxos: 'Multi-Paxos' }
const ROLES: Role[] = ['leader', 'follower', 'copying', 'down']

interface GridProps {
  picture: Picture
  link: PlacedLink | undefined
  act: Act
}

export function Grid({ picture, link, act }: GridProps): JSX.Element {
  const { choice, hosts, shards } = picture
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
        <table class="grid" style={{ '--shards': String(shards.length) }}>
          <thead>
            <tr>
              <th scope="col" rowSpan={2}>
                Host
              </th>
              {shards.map((each, shard) => (
                <th key={each.group} scope="col" class={classOf(shard)}>
                  <b class={each.hasQuorum ? undefined : 'danger'}>{nameOf(each)}</b>
                </th>
              ))}
            </tr>
            <Algorithms shards={shards} />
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
      <div class="bar">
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
        <a href={`/lab/${choice.consensus}.html`} target="_blank">
          Lesson: {LESSONS[choice.consensus]}, step by step
        </a>
      </div>
    </section>
  )
}

function HostHeading({ host, act }: { host: HostState; act: Act }): JSX.Element {
  const { id, state, storage } = host
  const verb = state === 'down' ? 'Restart' : 'Kill'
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
            onClick={() => act(`/${verb.toLowerCase()}/${id}`)}
          >
            {verb}
          </button>
          <button class="link" aria-label={`Remove host ${id}`} onClick={() => removeHost(act, id)}>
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

/** One heading for each run of neighbouring shards with the same algorithm, so that columns can be narrow. */
function Algorithms({ shards }: Pick<Picture, 'shards'>): JSX.Element {
  const runs: { name: string; length: number }[] = []
  for (const { algorithms } of shards) {
    const name = algorithms.length > 1 ? '…' : (algorithms[0] ?? '–')
    if (runs.at(-1)?.name !== name) runs.push({ name, length: 0 })
    runs.at(-1)!.length++
  }
  return (
    <tr class="algorithms">
      {runs.map(({ name, length }, at) => (
        <td key={at} colSpan={length}>
          <small>{name}</small>
        </td>
      ))}
    </tr>
  )
}
