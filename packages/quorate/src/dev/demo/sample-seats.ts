// The demo's custom store: guests hold seats, and a durable timer frees a seat that is not booked in time.
import type { CommandContext, PerKeyDefinition, StoreDefinition } from '@quorate/cluster'
import { defineStore } from '@quorate/cluster'
import type { Claim, Claims } from './seat-plan.ts'
import { HOLD_MS, SEATS, SEATS_STORE } from './seat-plan.ts'

type SeatCommands = Record<
  'hold' | 'book' | 'release',
  (claims: Claims, seat: string, guest: string) => void
>

const commands: SeatCommands & ThisType<CommandContext> = {
  hold(claims, seat, guest) {
    if (!SEATS.includes(seat)) throw new Error('the seat must be one of A1 to F8')
    if (typeof guest !== 'string' || guest.length > 40)
      throw new Error('the guest must be a name of at most 40 characters')
    if (claims[seat]) throw new Error(`${seat} is taken`)
    claims[seat] = { guest, untilMs: this.now() + HOLD_MS }
    this.schedule(seat, HOLD_MS, 'release', seat, guest)
  },
  book(claims, seat, guest) {
    delete claimOf(claims, seat, guest).untilMs
    this.cancel(seat)
  },
  release(claims, seat, guest) {
    claimOf(claims, seat, guest)
    delete claims[seat]
    this.cancel(seat)
  },
}

const queries = { claims: (claims: Claims): Claims => claims }

/** A key is a show, not a seat, so that one subscription follows the whole seat map. */
export const sampleSeats: PerKeyDefinition<SeatCommands> = defineStore({
  name: SEATS_STORE,
  shards: 3,
  perKey: {} as Claims,
  commands,
  queries,
})

/**
 * The same store with one state per shard. A store cannot change from `initial` to `perKey`, so the demo runs both.
 * Otherwise a directory that contains this store would have unavailable shards, and its backups and swaps would fail.
 */
export const formerSampleSeats: StoreDefinition = defineStore({
  name: 'sample-seats',
  shards: 3,
  initial: {} as Claims,
  commands,
  queries,
})

function claimOf(claims: Claims, seat: string, guest: string): Claim {
  const claim = claims[seat]
  if (claim !== undefined && claim.guest === guest) return claim
  throw new Error(`${seat} is not held by this guest`)
}
