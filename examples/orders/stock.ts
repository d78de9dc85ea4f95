// The stock of each SKU. Tasks call these commands, so a call may arrive twice, and a release may overtake its reservation.
import { defineStore } from 'quorate'

const DAY_MS = 86_400_000

export const stock = defineStore({
  name: 'stock',
  perKey: { available: 0, sold: 0, holds: {} as Record<string, number> },
  commands: {
    restock: (item, quantity: number) => (item.available += quantity),
    reserve(item, order: string, quantity: number) {
      const held = item.holds[order]
      if (held !== undefined) return held > 0
      if (item.available < quantity) return false
      item.available -= quantity
      item.holds[order] = quantity
      return true
    },
    settle(item, order: string, to: 'sold' | 'available') {
      item[to] += item.holds[order] ?? 0
      // The empty hold stays for a day, so that a late reservation does nothing.
      item.holds[order] = 0
      this.schedule(order, DAY_MS, 'forget', order)
    },
    forget: (item, order: string) => delete item.holds[order],
  },
  internal: ['reserve', 'settle', 'forget'],
  queries: {
    level({ available, sold, holds }) {
      return { available, sold, held: Object.values(holds).reduce((sum, held) => sum + held, 0) }
    },
  },
})
