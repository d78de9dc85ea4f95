// The compilers must accept right uses of indexes, and reject wrong fields, values and orders.
import { testStore } from '@quorate/cluster/testing'
import { connectStore, defineStore, withTasks } from 'quorate'
import type { EachClient, EachClientOf, EachOptions, PerKeyDefinition, Store } from 'quorate'

interface Ticket {
  tenant: string
  status: 'open' | 'closed'
  createdAt: number
  dueAt?: number
  isUrgent: boolean
  tags: string[]
  owner: { id: string; teams: number[] } | null
  comments: { text: string }[]
  custom: Record<string, unknown>
  parent?: Ticket
}

declare const perKey: Ticket
declare const store: Store

export const tickets = defineStore({
  name: 'tickets',
  perKey,
  indexes: {
    byStatus: ['tenant', 'status', 'createdAt'],
    byTag: ['tags[]', 'dueAt'],
    byOwner: ['owner.id', 'isUrgent'],
    byOther: ['owner.teams[]', 'custom.rank', 'parent.parent.owner.id'],
  },
  commands: {
    close(ticket) {
      ticket.status = 'closed'
      this.schedule('again', 1, 'close')
    },
  },
  queries: { createdAt: (ticket) => ticket.createdAt },
})

const client = store.use(withTasks(tickets, { async mail() {} }))
const where = { tenant: 'a', status: 'open' } as const
const range = { createdAt: { gte: 1, lt: undefined } }
const page = client.each({ index: 'byStatus', where, range, reverse: true, limit: 20 }).createdAt()
for await (const [key, createdAt] of page) console.log(key.length + createdAt)
client.each({ index: 'byStatus', after: page.cursor, prefix: ['a'] })
client.each({ index: 'byStatus', where: {}, range: { tenant: { prefix: 'a' } } })
client.each({ index: 'byTag', where: { 'tags[]': 'x', dueAt: null } })
client.each({ index: 'byOwner', where: { 'owner.id': null, isUrgent: true } })
client.each({ index: 'byOther', where: { 'owner.teams[]': 1, 'custom.rank': 'high' } })
client.each({ reverse: true, limit: 1, after: ['a', 1] })

// Code that knows nothing of indexes takes such a store, and can implement its client.
type Queries = (typeof tickets)['queries']
declare const options: EachOptions
export const definitions: PerKeyDefinition[] = [tickets]
export const plain: EachClient<Queries> = client
export const double: EachClient<Queries> = { each: (given?: EachOptions) => plain.each(given) }
client.each(options)
store.use<(typeof tickets)['commands'], Queries>(tickets).each()

declare const given: EachClientOf<typeof tickets>
const remote = await connectStore(tickets, '')
const named = await connectStore<typeof tickets>('tickets', '')
given.each({ index: 'byStatus', where })
// @ts-expect-error -- the value has another type
given.each({ index: 'byStatus', where: { tenant: 1 } })
remote.each({ index: 'byStatus', where })
// @ts-expect-error -- the value has another type
remote.each({ index: 'byStatus', where: { tenant: 1 } })
named.each({ index: 'byStatus', where })
// @ts-expect-error -- the value has another type
named.each({ index: 'byStatus', where: { tenant: 1 } })
testStore(tickets).each({ index: 'byStatus', where })
// @ts-expect-error -- the value has another type
testStore(tickets).each({ index: 'byStatus', where: { tenant: 1 } })

const base = { name: 'a', perKey, commands: {} }
// @ts-expect-error -- the field is unknown
defineStore({ ...base, indexes: { wrong: ['stauts'] } })
// @ts-expect-error -- the field is an array
defineStore({ ...base, indexes: { wrong: ['tags'] } })
// @ts-expect-error -- the field is not an array
defineStore({ ...base, indexes: { wrong: ['tenant[]'] } })
// @ts-expect-error -- the field is an object
defineStore({ ...base, indexes: { wrong: ['owner'] } })
// @ts-expect-error -- the nested field is unknown
defineStore({ ...base, indexes: { wrong: ['owner.name'] } })
// @ts-expect-error -- the elements are objects
defineStore({ ...base, indexes: { wrong: ['comments[]'] } })
// @ts-expect-error -- the store has no records
defineStore({ name: 'a', initial: { a: 1 }, commands: {}, indexes: { wrong: ['a'] } })

// @ts-expect-error -- the index is unknown
client.each({ index: 'byStatsu', where })
// @ts-expect-error -- the index is missing
client.each({ where })
// @ts-expect-error -- the status is unknown
client.each({ index: 'byStatus', where: { tenant: 'a', status: 'opne' } })
// @ts-expect-error -- the first field is missing
client.each({ index: 'byStatus', where: { status: 'open' } })
// @ts-expect-error -- a field is skipped
client.each({ index: 'byStatus', where: { tenant: 'a', createdAt: 1 } })
// @ts-expect-error -- the field belongs to another index
client.each({ index: 'byStatus', where: { tenant: 'a', dueAt: 1 } })
// @ts-expect-error -- the field cannot be missing
client.each({ index: 'byStatus', where: { tenant: null } })
// @ts-expect-error -- the range skips a field
client.each({ index: 'byStatus', where: { tenant: 'a' }, range })
// @ts-expect-error -- the bound has another type
client.each({ index: 'byStatus', where, range: { createdAt: { gt: '1' } } })
// @ts-expect-error -- a number has no prefix
client.each({ index: 'byStatus', where, range: { createdAt: { prefix: '1' } } })
// @ts-expect-error -- a cursor is a string
client.each({ index: 'byStatus', where, after: ['a'] })
// @ts-expect-error -- the array field needs a value
client.each({ index: 'byTag' })
// @ts-expect-error -- the value must be one element
client.each({ index: 'byTag', where: { 'tags[]': ['x'] } })
// @ts-expect-error -- an object cannot be a value
client.each({ index: 'byOther', where: { 'owner.teams[]': 1, 'custom.rank': {} } })
