// The store: its state, and the functions that change and read it. Hosts and clients import this module.
import { defineStore } from 'quorate'

interface Claim {
  guest: string
  isBooked: boolean
}

export const seats = defineStore({
  name: 'seats',
  // To change the shape of the state, raise the version and add `migrations: { 2(state) { … } }`.
  version: 1,
  shards: 4,
  initial: { claims: {} as Record<string, Claim> },
  commands: {
    hold(state, seat: string, guest: string, holdMs: number = 30_000) {
      if (state.claims[seat]) throw new Error(`${seat} is taken`)
      state.claims[seat] = { guest, isBooked: false }
      this.schedule(seat, holdMs, 'release', seat)
    },
    book(state, seat: string, guest: string) {
      const claim = state.claims[seat]
      if (claim?.guest !== guest) throw new Error(`${guest} does not hold ${seat}`)
      claim.isBooked = true
      this.cancel(seat)
    },
    release(state, seat: string) {
      delete state.claims[seat]
      this.cancel(seat)
    },
  },
  queries: {
    claim: (state, seat: string) => state.claims[seat],
  },
})
