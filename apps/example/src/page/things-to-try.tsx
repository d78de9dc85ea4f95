// The five things to try, each with its controls and what to watch.
import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Picture } from '../picture.ts'
import { ALGORITHMS, SHARDS } from '../setup.ts'
import type { Act } from './use-actions.ts'
import { removeHost, runningParts } from './view.ts'

const NO_DRIVER = 'SQLite has no driver: run npm run setup:sqlite.'

export function ThingsToTry({ picture, act }: { picture: Picture; act: Act }): JSX.Element {
  const { storages, hosts } = picture
  const running = runningParts(picture)
  const [isExplained, explain] = useState(false)
  const down = hosts.find(({ state }) => state === 'down')?.id
  const victim = down ?? hosts[0]!.id
  const last = down ?? hosts.at(-1)!.id
  const swapObstacle = down && `Restart or remove host ${down} first.`

  const option = (part: 'consensus' | 'storage', name: string, obstacle?: string): JSX.Element => (
    <button
      key={name}
      aria-pressed={running[part].includes(name) && (running[part].length === 1 || 'mixed')}
      aria-disabled={Boolean(obstacle ?? swapObstacle)}
      title={obstacle ?? swapObstacle}
      onClick={() => act(`/swap?${part}=${name}`)}
    >
      {name}
    </button>
  )

  return (
    <ol class={isExplained ? 'things explained' : 'things'}>
      <Thing
        title="Swap the algorithm"
        watch="Each shard changes after one election, and no data is copied."
        obstacle={swapObstacle}
      >
        <div class="segments">{ALGORITHMS.map((name) => option('consensus', name))}</div>
      </Thing>
      <Thing
        title="Swap the storage"
        watch={
          storages.some(({ obstacle }) => obstacle)
            ? `Each host in turn copies its data. ${NO_DRIVER}`
            : 'Each host in turn restarts empty. It then copies its shards back from the other hosts.'
        }
        obstacle={swapObstacle}
      >
        <div class="segments">
          {storages.map(({ name, obstacle }) => option('storage', name, obstacle))}
        </div>
      </Thing>
      <Thing
        title="Kill a host"
        watch="Followers take over, and after eight seconds other hosts rebuild its replicas."
      >
        <button onClick={() => act(`/${down ? 'restart' : 'kill'}/${victim}`)}>
          {down ? 'Restart' : 'Kill'} {victim}
        </button>
      </Thing>
      <Thing
        title="Add or remove a host"
        watch="Only the necessary replicas move, and every link keeps its shard."
      >
        <button class="primary" onClick={() => act('/add')}>
          Add a host
        </button>
        <button onClick={() => removeHost(act, last)}>Remove {last}</button>
      </Thing>
      <Resharding picture={picture} act={act} hostObstacle={swapObstacle} />
      <li class="on-phones help">
        <button aria-expanded={isExplained} onClick={() => explain(!isExplained)}>
          {isExplained ? 'Hide help' : 'Help'}
        </button>
      </li>
    </ol>
  )
}

function Resharding(props: {
  picture: Picture
  act: Act
  hostObstacle: string | undefined
}): JSX.Element {
  const { picture, act, hostObstacle } = props
  const { action, reshard, reshardObstacle } = picture
  const { length } = picture.shards
  const isBusy = action !== undefined || reshard !== undefined
  const obstacle =
    reshardObstacle ??
    hostObstacle ??
    (isBusy ? 'Wait until the running change is complete.' : undefined)
  const tooMany = length * 2 > SHARDS.max ? `The app runs at most ${SHARDS.max} shards.` : undefined
  const tooFew = length / 2 < SHARDS.min ? `The app runs at least ${SHARDS.min} shards.` : undefined
  const note = reshard ? undefined : (obstacle ?? tooMany ?? tooFew)

  const button = (verb: string, shards: number, bound: string | undefined): JSX.Element => (
    <button
      aria-disabled={Boolean(obstacle ?? bound)}
      title={obstacle ?? bound}
      aria-label={`${verb} the shards`}
      onClick={() => act(`/reshard?shards=${shards}`)}
    >
      {verb}
      <span class="on-phones"> shards</span>
    </button>
  )

  return (
    <Thing
      title="Reshard"
      watch={reshard ? undefined : 'Links move to new shards, one part of the ring at a time.'}
      obstacle={note}
    >
      {button('Double', length * 2, tooMany)}
      {button('Halve', Math.ceil(length / 2), tooFew)}
      {reshard && <progress aria-label="Reshard" value={reshard.stepsDone} max={reshard.steps} />}
    </Thing>
  )
}

interface ThingProps {
  title: string
  watch: string | undefined
  obstacle?: string | undefined
  children: ComponentChildren
}

/** An obstacle replaces the hint, so that the page does not jump. */
function Thing({ title, watch, obstacle, children }: ThingProps): JSX.Element {
  return (
    <li class="card">
      <h2>{title}</h2>
      <div class="buttons" role="group" aria-label={title}>
        {children}
      </div>
      <p class={obstacle ? 'soft obstacle' : 'soft'}>{obstacle ?? watch}</p>
    </li>
  )
}
