// The custom store of the operated cluster.
import { defineStore } from 'quorate'

export const votes = defineStore({
  name: 'votes',
  shards: 1,
  initial: { count: 0 },
  commands: { vote: (state) => ++state.count },
})
