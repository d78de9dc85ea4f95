// The store: its state, and the functions that change and read it. Each key names a seat.
import { defineStore } from 'quorate'

export const seats = defineStore({
  name: 'seats',
  // To change the shape of a record, raise the version and add `migrations: { 2(seat) { … } }`.
  version: 1,
  perKey: { guest: '', isBooked: false },
  commands: {
    hold(seat, guest: string, holdMs: number = 30_000) {
      if (this.exists) throw new Error(`${this.key} is taken`)
      seat.guest = guest
      this.schedule('expiry', holdMs, 'release')
    },
    book(seat, guest: string) {
      if (!this.exists || seat.guest !== guest)
        throw new Error(`${guest} does not hold ${this.key}`)
      seat.isBooked = true
      this.cancel('expiry')
    },
    release() {
      this.delete()
    },
  },
  // Timers and hosts can call these commands, but remote clients cannot.
  internal: ['release'],
  queries: {
    claim(seat) {
      return this.exists ? seat : undefined
    },
  },
})
