// The custom store that every assembly hosts. It has its own module, because `serve` loads it with `--stores`.
import { defineStore } from '@quorate/cluster'

export const marks = defineStore({
  name: 'marks',
  shards: 2,
  perKey: { isSet: false },
  commands: { set: (mark) => (mark.isSet = true) },
  queries: { has: (mark) => mark.isSet },
})
