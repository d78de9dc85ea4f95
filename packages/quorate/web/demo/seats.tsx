// The page of the demo's custom store: a live seat map, beside the code that it calls.
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Claim, Claims } from '../../src/dev/demo/seat-plan.ts'
import { HOLD_MS, SEATS, SEATS_STORE, SHOW } from '../../src/dev/demo/seat-plan.ts'
import { request } from '../data/api.ts'
import { useSubscription } from '../data/use-subscription.ts'
import { Alert, Badge, Card } from '../ui/parts.tsx'

const PATH = `/v1/stores/${SEATS_STORE}`
const GUEST = 'you'
/** By the state of a seat: its colour, its label in the legend, and the command of a click. */
const STATES = {
  free: ['', 'Free', 'hold'],
  held: ['info', 'Your hold', 'book'],
  booked: ['good', 'Booked', 'release'],
  taken: ['warn', 'Another guest', 'hold'],
} as const
const PROGRAM = `defineStore({
  name: '${SEATS_STORE}',
  perKey: {}, // for each show
  commands: {
    hold(claims, seat, guest) {
      if (claims[seat])
        throw new Error('taken')
      claims[seat] = { guest }
      this.schedule(seat, ${HOLD_MS},
        'release', seat, guest)
    },
    // book, release
  },
})`

function stateOf(claim: Claim | undefined): keyof typeof STATES {
  if (claim === undefined) return 'free'
  if (claim.guest !== GUEST) return 'taken'
  return claim.untilMs === undefined ? 'booked' : 'held'
}

export function Seats(): JSX.Element {
  return (
    <div class="columns">
      <SeatMap />
      <Card title="The store, abridged" aside={<a href="#/stores">Shards and rates</a>}>
        <pre class="program">{PROGRAM}</pre>
        <p class="soft">
          Each show is a key with its own seats and timers. For queries over many shows, keep one
          state per shard with <code>initial</code>.
        </p>
        <p class="soft">
          Start traffic to add other guests. Then kill a host, or swap the algorithm or storage:
          bookings stay, and holds still expire.
        </p>
      </Card>
    </div>
  )
}

function SeatMap(): JSX.Element {
  const { value: claims = {}, isLive } = useSubscription<Claims>(`${PATH}/claims?key=${SHOW}&watch`)
  const [problem, setProblem] = useState<string>()
  const [, setTick] = useState(0)
  useEffect(() => {
    const timer = setInterval(() => setTick((tick) => tick + 1), 500)
    return () => clearInterval(timer)
  }, [])
  const call = (command: string, seat: string): void => {
    setProblem(undefined)
    request(`${PATH}/${command}?key=${SHOW}`, [seat, GUEST]).catch((error: Error) =>
      setProblem(error.message),
    )
  }
  return (
    <Card
      title="Choose a seat"
      aside={<Badge tone={isLive ? 'good' : 'warn'}>{isLive ? 'live' : 'connecting'}</Badge>}
    >
      <p class="soft">
        Click a seat to hold it for {HOLD_MS / 1_000} seconds, again to book it, and once more to
        release it.
      </p>
      <div class="seats">
        {SEATS.map((seat) => {
          const claim = claims[seat]
          const state = stateOf(claim)
          const [tone, , command] = STATES[state]
          const left =
            claim?.untilMs && `${Math.max(0, Math.ceil((claim.untilMs - Date.now()) / 1_000))} s`
          return (
            <button
              key={seat}
              class={tone}
              aria-label={`${seat}${left ? ` ${left}` : ''}, ${state}`}
              disabled={!isLive}
              onClick={() => call(command, seat)}
            >
              {seat} {claim && <small>{left ?? '✓'}</small>}
            </button>
          )
        })}
      </div>
      <p class="buttons">
        {Object.values(STATES).map(
          ([tone, label]) =>
            tone && (
              <Badge key={label} tone={tone}>
                {label}
              </Badge>
            ),
        )}
      </p>
      {problem && <Alert>{problem}.</Alert>}
    </Card>
  )
}
