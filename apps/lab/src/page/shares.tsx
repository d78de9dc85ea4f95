// How the shards of a store are divided: how many each host holds and leads.
import type { JSX } from 'preact'
import type { LabState } from '../engine/lab.ts'
import { colourOf } from './ring.tsx'
import type { Words } from './words.ts'

/** The table, a column for each host. */
export function Shares({
  state: { hosts, shards },
  words,
}: {
  state: LabState
  words: Words
}): JSX.Element {
  return (
    <table class="shares">
      <thead>
        <tr>
          <th scope="col">{words.host}</th>
          {hosts.map(({ id, state: how }) => (
            <th key={id} scope="col">
              <b class={`chip ${colourOf(id)} ${how}`}>{id}</b>
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        <tr>
          <th scope="row">{words.holds}</th>
          {hosts.map(({ id }) => (
            <td key={id}>{shards.filter(({ members }) => members.includes(id)).length}</td>
          ))}
        </tr>
        <tr>
          <th scope="row">{words.leads}</th>
          {hosts.map(({ id, state: how, leads }) => (
            <td key={id}>{how === 'down' ? words.roles.down : leads}</td>
          ))}
        </tr>
      </tbody>
    </table>
  )
}
