// The custom store that the command reshards.
import { defineStore } from 'quorate'

export const carts = defineStore({
  name: 'carts',
  shards: 2,
  perKey: { items: 0 },
  commands: { add: (state) => ++state.items },
})
