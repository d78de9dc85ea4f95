// The demo's custom store: guests hold seats, and a durable timer frees a seat that is not booked in time.
import type { StoreDefinition } from '@quorate/cluster'
import { defineStore } from '@quorate/cluster'
import type { Claim, Claims } from './seat-plan.ts'
import { HOLD_MS, SEATS, SEATS_STORE } from './seat-plan.ts'

export type SeatCommands = Record<
  'hold' | 'book' | 'release',
  (claims: Claims, seat: string, guest: string) => void
>

export const sampleSeats: StoreDefinition<SeatCommands, { claims(claims: Claims): Claims }> =
  defineStore({
    name: SEATS_STORE,
    shards: 3,
    initial: {} as Claims,
    commands: {
      hold(claims, seat: string, guest: string) {
        if (!SEATS.includes(seat)) throw new Error('the seat must be one of A1 to F8')
        if (typeof guest !== 'string' || guest.length > 40)
          throw new Error('the guest must be a name of at most 40 characters')
        if (claims[seat]) throw new Error(`${seat} is taken`)
        claims[seat] = { guest, untilMs: this.now() + HOLD_MS }
        this.schedule(seat, HOLD_MS, 'release', seat, guest)
      },
      book(claims, seat: string, guest: string) {
        delete claimOf(claims, seat, guest).untilMs
        this.cancel(seat)
      },
      release(claims, seat: string, guest: string) {
        claimOf(claims, seat, guest)
        delete claims[seat]
        this.cancel(seat)
      },
    },
    queries: { claims: (claims) => claims },
  })

function claimOf(claims: Claims, seat: string, guest: string): Claim {
  const claim = claims[seat]
  if (claim !== undefined && claim.guest === guest) return claim
  throw new Error(`${seat} is not held by this guest`)
}
