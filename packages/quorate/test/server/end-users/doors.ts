// A store with a secret that must not reach a page.
import { defineStore } from '@quorate/cluster'

export const doors = defineStore({
  name: 'doors',
  shards: 2,
  perKey: { note: '' },
  indexes: { byNote: ['note'] },
  queries: { note: (door) => door.note },
  commands: {
    ring(door, note: string): string | undefined {
      door.note = note
      return this.user
    },
    unlock: () => 'the code of the lock',
  },
  internal: ['unlock'],
})
